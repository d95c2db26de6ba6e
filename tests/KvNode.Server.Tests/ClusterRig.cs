using System.Net;
using System.Net.Sockets;
using KvNode.Archive.Writing;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types;
using KvNode.Commands.Users;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvNode.Server.Tests;

/// <summary>A node without clients: engine, store and state machine on a directory of its own, reached over loopback.</summary>
internal sealed class RigNode : IAsyncDisposable
{
    public const int DefaultElectionMs = 1000;

    private readonly Store _store;
    private readonly KvStateMachine _machine;
    private readonly Socket _listener;
    private readonly TaskCompletionSource<Exception> _fatal = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _disposed;

    /// <param name="advertise">Where it says it is; null: where it is.</param>
    /// <param name="mayFlush">Until it is set, the store cannot empty its write buffer, and so applies no more than that holds.</param>
    /// <param name="level">The cluster level that it claims for its program.</param>
    /// <param name="archive">As <c>--backup-to</c>, with a full backup each second.</param>
    public RigNode(
        string directory, string? join = null, int port = 0, Durability durability = Durability.Low, string? advertise = null,
        ManualResetEventSlim? mayFlush = null, int level = ClusterLevel.OfThisProgram, string? archive = null, int electionMs = DefaultElectionMs)
    {
        Archiver = archive is null ? null : new Archiver(new ArchiveOptions { Location = archive, EverySeconds = 1 }, NullLogger.Instance);
        Directory = directory;
        _ = System.IO.Directory.CreateDirectory(directory);
        _listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, port));
        _listener.Listen();
        Port = ((IPEndPoint)_listener.LocalEndPoint!).Port;
        Address = advertise ?? $"127.0.0.1:{Port}";
        _store = Store.Open(directory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            EnsureLogDurable = index =>
            {
                mayFlush?.Wait();
                Engine!.EnsureLogDurable(index);
            },
            Fatal = e => _fatal.TrySetResult(e),
            // A node that flushes gives up its log, and then brings others up to date by a snapshot.
            WriteBufferBytes = mayFlush is null ? 64 << 20 : 1 << 20,
        });
        var executor = new Executor(CommandTable.Default, Stats);
        Cursors = executor.Cursors;
        _machine = new KvStateMachine(_store, executor);
        _machine.LoadState();
        Engine = new RaftEngine(
            new RaftOptions
            {
                Level = level,
                ReleasedIndex = Archiver is null ? null : () => Archiver.ArchivedIndex,
                LogDirectory = directory,
                DataDirectory = directory,
                Address = Address,
                Join = join,
                Durability = durability,
                ElectionTimeout = TimeSpan.FromMilliseconds(electionMs),
                LeaderWait = TimeSpan.FromSeconds(20),
                SegmentBytes = 1 << 20,
            },
            new NoSnapshots(),
            TransportSecurity.None,
            static _ => { },
            e => _fatal.TrySetResult(e));
        Engine.Noted += (_, text) => Notes.Enqueue(text);
        _machine.Questions = NewQuestions(executor);
    }

    public static TimeSpan Patience => TimeSpan.FromSeconds(60);

    public string Directory { get; }

    public int Port { get; }

    public string Address { get; }

    public RaftEngine Engine { get; }

    public Archiver? Archiver { get; }

    public ScanCursors Cursors { get; }

    public QuestionTable Questions => _machine.Questions;

    public ServerStats Stats { get; } = new();

    public Store Store => _store;

    public KvStateMachine Machine => _machine;

    public System.Collections.Concurrent.ConcurrentQueue<string> Notes { get; } = new();

    public NodeStatus Status => Engine.Status;

    /// <summary>Whom a backup made now names.</summary>
    public IReadOnlyList<string> MembersInBackup()
    {
        using var snapshot = _machine.OpenSnapshot();
        return snapshot.Meta.Members;
    }

    /// <summary>Why the engine could not go on.</summary>
    public Task<Exception> Fatal => _fatal.Task;

    public async Task<RigNode> StartAsync()
    {
        try
        {
            await Engine.StartAsync(_machine, CancellationToken.None);
        }
        catch
        {
            await DisposeAsync();
            throw;
        }

        Archiver?.Start(Engine, _machine, Directory);
        _ = AcceptAsync();
        return this;
    }

    /// <summary>Waits until the node knows itself to be a voter among so many, or a learner.</summary>
    public Task SeesAsync(int voters, int learners = 0) => UntilAsync(
        () => Status.Members.Count(static member => member.Voter) == voters
            && Status.Members.Count(static member => !member.Voter) == learners,
        () => $"{voters} voters and {learners} learners, but {string.Join(", ", Status.Members)}");

    public async Task UntilAsync(Func<bool> condition, Func<string> otherwise)
    {
        using var patience = new CancellationTokenSource(Patience);
        while (!condition())
        {
            if (patience.IsCancellationRequested)
            {
                throw new TimeoutException(otherwise());
            }

            await Task.Delay(5);
        }
    }

    /// <summary>Writes one key through the engine; what became of it.</summary>
    public async Task<string> SetAsync(string key, string value = "x")
    {
        var proposer = new Proposer(Engine, new FailureReplies(CommandTable.Default, moved: false));
        var sink = new Sink();
        var (raw, _) = Wire.Encode(Wire.Bytes("SET"), Wire.Bytes(key), Wire.Bytes(value));
        proposer.AddLoneWrite(sink, raw, default);
        return await sink.Reply.WaitAsync(Patience);
    }

    public bool Has(string key)
    {
        using var view = _store.OpenView();
        return view.TryGet(Wire.Bytes(key), out _, out _);
    }

    public string? Get(string key)
    {
        using var view = _store.OpenView();
        return view.TryGet(Wire.Bytes(key), out var value, out _) ? Wire.Text(value.Join()) : null;
    }

    public long RevisionOf(string key)
    {
        using var view = _store.OpenView();
        return view.TryGetInfo(Wire.Bytes(key), out var info) ? info.Revision : 0;
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            await (Archiver?.DisposeAsync() ?? ValueTask.CompletedTask);
            await Engine.DisposeAsync();
            _listener.Dispose();
            _machine.Dispose();
            _store.Dispose();
        }
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                var channel = new Channel(await _listener.AcceptAsync());
                _ = Engine.Acceptor!.ServeAsync(channel);
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The node stops.
        }
    }

    internal sealed class Sink : ReplyReceiver
    {
        private readonly TaskCompletionSource<string> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<string> Reply => _reply.Task;

        public override bool HasKept => false;

        public override int Database => 0;


        public override int Protocol => 2;

        public override void CutOff(string reason) => _reply.TrySetException(new IOException(reason));

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies) => throw new NotSupportedException("no reply here is that long");

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => _reply.TrySetResult(Wire.Text(replies));
    }

    private sealed class Channel(Socket socket) : PeerChannel
    {
        public override EndPoint? Remote { get; } = socket.RemoteEndPoint;

        public override bool IsCertified => false;

        public override int TrySend(ReadOnlySpan<byte> bytes) => 0;

        public override async ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            try
            {
                while (!bytes.IsEmpty)
                {
                    bytes = bytes[await socket.SendAsync(bytes, SocketFlags.None, cancellation)..];
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                throw new IOException(e.Message, e);
            }
        }

        public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
        {
            try
            {
                return await socket.ReceiveAsync(buffer, SocketFlags.None, cancellation);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                throw new IOException(e.Message, e);
            }
        }

        public override void Close() => socket.Dispose();
    }

    private QuestionTable NewQuestions(Executor executor)
    {
        var log = NullLogger.Instance;
        var repair = new RepairContext(NodeFlags.Parse(["--data", Directory]), log);
        var order = new RepairOrder(repair, Engine, _store, _machine, executor.State.Users, StartupGate.CreateOpen(), new TaskCompletionSource<string>(), log);
        var scrub = new Scrub(Engine, _store, repair.Passes, repair.Health, repair.Source, order, share: 1, Engine.Fail, log);
        var events = new EventExchange(Engine, new ClusterEvents());
        return new QuestionTable(
        [
            .. MemberQuestions.AboutNode(Engine, executor, new MemberAddresses(Engine, announced: ""), new MemberProbes(Engine, [Directory]), events, order.AnswerHealth),
            .. MemberQuestions.AboutState(_store, executor, new StartupWatch(Engine), new AutoCompaction(Engine, _store, slackPercent: 0, log), scrub, order, static () => null),
            .. MemberQuestions.AboutReplication(new ReplicationWatch(Engine, executor.State, static () => null, static _ => { })),
        ]);
    }
}

/// <summary>Nodes that go with the test.</summary>
internal sealed class ClusterRig : IAsyncDisposable
{
    private readonly TempDirectory _directory = new("cluster");
    private readonly List<RigNode> _nodes = [];

    /// <summary>Of the nodes started from now on.</summary>
    public Durability Durability { get; set; } = Durability.Low;

    /// <summary>The election timeout of the nodes started from now on.</summary>
    public int ElectionMs { get; set; } = RigNode.DefaultElectionMs;

    public string Path(string name) => _directory.Sub(name);

    public Task<RigNode> StartAsync(
        string name, string? join = null, int port = 0, string? advertise = null, ManualResetEventSlim? mayFlush = null)
    {
        var node = new RigNode(Path(name), join, port, Durability, advertise, mayFlush, electionMs: ElectionMs);
        _nodes.Add(node);
        return node.StartAsync();
    }

    /// <summary>Three voters, the first of them leading.</summary>
    public async Task<(RigNode A, RigNode B, RigNode C)> StartThreeAsync()
    {
        var a = await StartAsync("a");
        var b = await StartAsync("b", join: a.Address);
        var c = await StartAsync("c", join: a.Address);
        foreach (var node in (RigNode[])[a, b, c])
        {
            await node.SeesAsync(voters: 3);
        }

        return (a, b, c);
    }

    public async ValueTask DisposeAsync()
    {
        for (var i = _nodes.Count - 1; i >= 0; i--)
        {
            await _nodes[i].DisposeAsync();
        }

        _directory.Dispose();
    }
}
