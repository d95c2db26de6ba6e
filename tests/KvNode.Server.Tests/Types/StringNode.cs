using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>All that one command shows to the world.</summary>
/// <param name="Changes">The commands that replicas get.</param>
internal readonly record struct StringOutcome(string Reply, string Changes, long Work, long WrittenBytes);

/// <summary>A store that runs commands as a node applies them, and that can change the forms of its strings by a snapshot.</summary>
internal sealed class StringNode : IDisposable
{
    private readonly TempDirectory _directory = new("strings");
    private readonly ClusterState _state = new(CommandTable.Default);
    private readonly ChangeWriter _changes = new();
    private ulong _index;
    private long _clockMs = TestKeyspace.NowMs;
    private WriteView? _batch;

    public StringNode(bool compresses = true)
    {
        Compresses = compresses;
        Store = Open();
    }

    /// <summary>It counts from the next restart on.</summary>
    public bool Compresses { get; set; }

    public Store Store { get; private set; }

    public void Dispose()
    {
        EndBatch();
        Store.Dispose();
        _changes.Dispose();
        _directory.Dispose();
    }

    public string Run(string line, int level = ClusterLevel.Second) => Run([.. line.Split(' ').Select(Wire.Bytes)], level).Reply;

    /// <param name="isUndone">Its writes are taken back.</param>
    public StringOutcome Run(byte[][] words, int level, bool isUndone = false)
    {
        var view = _batch ??= Store.BeginBatch();
        view.AdvanceClock(_clockMs);
        view.ValueWatcher = _changes;
        view.Forms = ClusterLevel.FormsAt(level);
        var (raw, ranges) = Wire.Encode(words);
        var args = new CommandArgs(raw, ranges);
        using var reply = new RespWriter();
        var spec = CommandTable.Default.Admit(args, reply, int.MaxValue)!;
        _changes.Reset();
        view.BeginCommand();
        view.Meter.Start(level >= ClusterLevel.Fourth ? long.MaxValue / 2 : long.MaxValue);
        var mark = isUndone ? view.Mark() : default;
        if (spec is WriteCommand write)
        {
            var cx = new WriteContext(args, view, reply) { Channels = new Channels(), State = _state, Level = level };
            write.Run(ref cx);
        }
        else
        {
            var cx = new ReadContext(args, view, reply, new ScanCursors()) { State = _state, Level = level };
            ((ReadCommand)spec).Run(ref cx);
        }

        view.Meter.Stop();
        if (isUndone)
        {
            view.UndoTo(mark);
        }

        _changes.Close();
        return new StringOutcome(Wire.Text(reply.Written), Wire.Text(_changes.Written), view.Meter.Work, view.Meter.WrittenBytes);
    }

    public void Wait(long milliseconds) => _clockMs += milliseconds;

    public void EndBatch()
    {
        if (_batch is not null)
        {
            _batch.AdvanceClock(_clockMs);
            Store.Publish(++_index, 1, _clockMs);
            _batch = null;
        }
    }

    public void Flush()
    {
        EndBatch();
        Store.Checkpoint();
    }

    /// <summary>Checks the files in between.</summary>
    public void Restart() => Reopen(static directory => Assert.Empty(Store.Verify(directory, DataTypes.Layouts).Findings));

    public void Reopen(Action<string> between)
    {
        Flush();
        Store.Dispose();
        between(_directory.Path);
        Store = Open();
    }

    public byte[] Snapshot()
    {
        EndBatch();
        using var view = Store.OpenView();
        using var stream = new SnapshotStream(new SnapshotHeader(_index + 1, 1, view.ClockMs, view.Revision, []), new StoreRecordSource(view));
        using var file = new MemoryStream();
        var piece = new byte[64 * 1024];
        while (stream.Read(piece) is > 0 and var count)
        {
            file.Write(piece, 0, count);
        }

        return file.ToArray();
    }

    /// <summary>Installs its own snapshot.</summary>
    /// <param name="level">At level 1 all strings are whole afterwards.</param>
    public void Reinstall(int level)
    {
        var file = Snapshot();
        using var install = StoreInstall.Begin(Store, new InstallManifest
        {
            Index = ++_index,
            Term = 1,
            EngineState = default,
            Forms = ClusterLevel.FormsAt(level),
        });
        install.Write(file);
        install.Commit();
    }

    public bool IsInChunks(string key)
    {
        EndBatch();
        using var view = Store.OpenView();
        return view.TryGet(Wire.Bytes(key), out var value, out _) && value.IsInChunks;
    }

    private Store Open() => Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = DataTypes.Layouts,
        Compresses = Compresses,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });
}
