using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Sessions;
using KvNode.Storage;
using KvNode.Testing;
using Microsoft.Extensions.Logging;

namespace KvNode.Server.Tests;

/// <summary>A cluster of one in this process, with a real engine and log. Each test opens the port to it.</summary>
/// <remarks>It is for tests that replace a part, or take the place of a timer. Others use a <see cref="WholeNode"/>.</remarks>
internal sealed class PortNode : IAsyncDisposable
{
    private readonly TempDirectory _directory = new("port");
    private readonly ServerStats _stats = new();
    private readonly CommandTable _table;
    private readonly Store _store;
    private readonly KvStateMachine _machine;
    private readonly RaftEngine _engine;
    private readonly Executor _executor;

    /// <param name="heldBytesMax">See <see cref="ClientList.HeldBytesMax"/>.</param>
    public PortNode(CommandTable table, long heldBytesMax = 0)
    {
        _table = table;
        Clients = new ClientList(_stats, TimeSpan.Zero) { HeldBytesMax = heldBytesMax };
        var data = _directory.Sub("data");
        Directory.CreateDirectory(data);
        _store = Store.Open(data, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            EnsureLogDurable = index => _engine!.EnsureLogDurable(index),
            Fatal = static _ => { },
        });
        _executor = new Executor(table, _stats);
        _machine = new KvStateMachine(_store, _executor);
        _engine = new RaftEngine(
            new RaftOptions { LogDirectory = data, DataDirectory = data, Address = "127.0.0.1:1", SegmentBytes = 1 << 20, Level = ClusterLevel.OfThisProgram },
            new NoSnapshots(),
            TransportSecurity.None,
            static _ => { },
            static _ => { });
    }

    public ClientList Clients { get; }

    /// <summary>Checks when a test says so.</summary>
    public SizeLimits? SizeLimit { get; private set; }

    /// <summary>Starts the engine; returns what the sessions need.</summary>
    public async Task<SessionServices> StartAsync(int clientsMax, ILogger log)
    {
        await _engine.StartAsync(_machine, CancellationToken.None);
        var proposer = new Proposer(_engine, new FailureReplies(_table, moved: false));
        SizeLimit = new SizeLimits(new EvictionParts(_store, _engine, proposer, _stats));
        return new SessionServices(
            _table,
            _store,
            _engine,
            proposer,
            _executor,
            new NodeControl(_engine, _store, _executor, proposer, Clients, null!, [], isClusterMode: false, static () => { })
            {
                BackupSource = static () => Stream.Null,
                SizeLimits = SizeLimit,
                IsDebugAllowed = true,
                Logger = log,
                Fail = _engine.Fail,
                Gate = StartupGate.CreateOpen(),
                Addresses = null,
                Probes = null,
                Events = null,
                Health = null,
                Passes = null,
                Tls = null,
                OwnSettings = null,
                Rejoin = null,
                Condition = null,
            },
            _stats,
            new RespLimits(),
            new SessionSettings(64 << 20, ReadLevel.Linearizable, clientsMax, TimeSpan.FromSeconds(300)) { Loops = 3 },
            new ChunkedReplies(_store, static () => 1 << 20, _stats, log, TimeProvider.System));
    }

    public async ValueTask DisposeAsync()
    {
        await _engine.DisposeAsync();
        _machine.Dispose();
        _store.Dispose();
        _directory.Dispose();
    }
}
