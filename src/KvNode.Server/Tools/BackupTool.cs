using System.Runtime.InteropServices;
using KvNode.Archive;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Protocol.Client;
using KvNode.Server.Hosting;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode backup HOST:PORT FILE</c>: fetches a node's state. The file gets its name when all of it is verified and on the disk.</summary>
internal static class BackupTool
{
    /// <param name="isOfOneShard">The value of <c>--one-shard</c>.</param>
    /// <returns>The process's exit code.</returns>
    public static int Run(ServerAddress server, string file, bool isOfOneShard, TextWriter output)
    {
        var path = Path.GetFullPath(file);

        // The rename would replace a device, a pipe or a link such as /dev/stdout.
        if (ToolOutput.IsSpecial(path) || Path.GetFileName(path).Length == 0 || file == "-")
        {
            throw new IOException($"'{file}' is no name of a regular file");
        }

        CheckTool.RequireDirectory(Path.GetDirectoryName(path)!);
        using var client = RespClient.OpenWithAdvice(server);
        using var folder = new DirectoryStore(Path.GetDirectoryName(path)!);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, DeleteDraft);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, DeleteDraft);
        using var draft = folder.Create(Path.GetFileName(path));
        var backup = Fetch(client, server, draft, output as IJobProgress);
        draft.Commit();
        backup.Report(file, output);
        if (!isOfOneShard && !backup.Slots.Equals(backup.Rule.Slots))
        {
            throw new OneShardException($"{server} is one shard, so {file} lacks the keys of the others. --all-shards saves them all, and --one-shard accepts such a file");
        }

        return backup.IsCurrent ? ExitCodes.Ok : ExitCodes.Stale;

        void DeleteDraft(PosixSignalContext _) => folder.DeleteDraftsOf(Path.GetFileName(path));
    }

    /// <summary>Writes the node's state to the draft, and verifies it. The connection ends with that.</summary>
    public static FetchedBackup Fetch(RespClient client, ServerAddress server, IObjectWriter draft, IJobProgress? progress)
    {
        progress?.Begin($"fetching the backup of {server}", "bytes");
        client.Send("RAFTBACKUP");
        using var pieces = new Pieces(client, server, draft, progress);
        using var snapshot = new SnapshotReader(pieces, DataTypes.Layouts);
        var (keys, table, offset) = (0L, (SlotTable?)null, default(Storage.ClockOffset));
        while (snapshot.MoveNext())
        {
            keys += snapshot.Database == Storage.KeyspaceView.SystemDatabase ? 0 : 1;
            table = ParseSnapshot.TableAt(snapshot) ?? table;
            offset = ParseSnapshot.OffsetAt(snapshot) ?? offset;
        }

        pieces.CopyTo(Stream.Null);
        var wallMs = offset.ToWall(snapshot.Header.ClockMs);
        var summary = $"{keys} keys in {pieces.Bytes} bytes, after entry {snapshot.Header.Index} {Moment.OfState(wallMs)}";
        return new FetchedBackup(server, summary, table, pieces.IsCurrent);
    }

    /// <summary>The replies to RAFTBACKUP as one stream. Each piece also goes to the file.</summary>
    private sealed class Pieces(RespClient client, ServerAddress server, IObjectWriter file, IJobProgress? progress) : InputStream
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
                progress?.Note(Bytes);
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

/// <param name="Table">Null: the node is of no shard.</param>
/// <param name="IsCurrent">The node had each acknowledged write.</param>
internal sealed record FetchedBackup(ServerAddress Server, string Summary, SlotTable? Table, bool IsCurrent)
{
    public SlotSet Slots => Table?.SlotsIn(SlotState.Served) ?? SlotSet.All;

    public SpreadRule Rule => Table?.Rule ?? SpreadRule.Everything;

    public void Report(string file, TextWriter output)
    {
        output.WriteLine($"{file}: {Summary}");
        if (Table is not null)
        {
            output.WriteLine($"{file}: {Slots.Count} of {ClusterSlots.Count} slots at epoch {Table.Epoch}: {(Slots.IsEmpty ? "none" : Slots)}");
        }

        if (!IsCurrent)
        {
            output.WriteLine($"WARNING: {Server} has no leader or is behind it. The backup may lack the newest writes");
        }
    }
}
