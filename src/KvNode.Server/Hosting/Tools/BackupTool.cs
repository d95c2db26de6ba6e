using System.Runtime.InteropServices;
using KvNode.Archive;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Protocol.Client;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Hosting;

/// <summary><c>kvnode backup HOST:PORT FILE</c>: fetches a node's state. The file gets its name when all of it is verified and on the disk.</summary>
internal static class BackupTool
{
    /// <returns>The process's exit code.</returns>
    public static int Run(ServerAddress server, string file, TextWriter output)
    {
        var path = Path.GetFullPath(file);

        // The rename would replace a device, a pipe or a link such as /dev/stdout.
        if (ToolOutput.IsSpecial(path) || Path.GetFileName(path).Length == 0 || file == "-")
        {
            throw new IOException($"'{file}' is no name of a regular file");
        }

        CheckTool.RequireDirectory(Path.GetDirectoryName(path)!);
        using var client = RespClient.Open(server);
        using var folder = new DirectoryStore(Path.GetDirectoryName(path)!);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, DeleteDraft);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, DeleteDraft);
        using var draft = folder.Create(Path.GetFileName(path));
        client.Send("RAFTBACKUP");
        using var pieces = new Pieces(client, server, draft);
        using var snapshot = new SnapshotReader(pieces, DataTypes.Layouts);
        var keys = 0L;
        while (snapshot.MoveNext())
        {
            keys += snapshot.Database == Storage.KeyspaceView.SystemDatabase ? 0 : 1;
        }

        pieces.CopyTo(Stream.Null);
        draft.Commit();
        output.WriteLine($"{file}: {keys} keys in {pieces.Bytes} bytes, after entry {snapshot.Header.Index} of {Moment.Text(snapshot.Header.ClockMs)}");
        if (!pieces.IsCurrent)
        {
            output.WriteLine($"WARNING: {server} has no leader or is behind it. The backup may lack the newest writes");
        }

        return pieces.IsCurrent ? ExitCodes.Ok : ExitCodes.Stale;

        void DeleteDraft(PosixSignalContext _) => folder.DeleteDraftsOf(Path.GetFileName(path));
    }

    /// <summary>The replies to RAFTBACKUP as one stream. Each piece also goes to the file.</summary>
    private sealed class Pieces(RespClient client, ServerAddress server, IObjectWriter file) : InputStream
    {
        private ReadOnlyMemory<byte> _rest;
        private bool _hasEnded;

        public long Bytes { get; private set; }

        /// <summary>The node had each acknowledged write. Known at the end.</summary>
        public bool IsCurrent { get; private set; }

        public override int Read(Span<byte> buffer)
        {
            while (_rest.IsEmpty && !_hasEnded)
            {
                var reply = Receive();
                _hasEnded = reply.Type != '$';
                IsCurrent = _hasEnded && reply.ToString() == "OK";
                _rest = _hasEnded ? default : reply.Text;
                file.Write(_rest.Span);
                Bytes += _rest.Length;
            }

            var count = Math.Min(buffer.Length, _rest.Length);
            _rest.Span[..count].CopyTo(buffer);
            _rest = _rest[count..];
            return count;
        }

        private ServerReply Receive()
        {
            try
            {
                return client.Read() is var reply && reply.IsError ? throw new IOException(reply.ToString()) : reply;
            }
            catch (IOException e)
            {
                throw new IOException($"{server} has sent no whole backup: {e.Message}", e);
            }
        }
    }
}
