using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net.Sockets;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using KvNode.Storage;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvNode.Server.Tests;

/// <summary>
/// A node in this process, without sockets and without a log: its sessions, their gate, the batches, the state machine and
/// the store are the real ones. It measures the processor time of whatever keeps other clients waiting.
/// </summary>
internal sealed class LoneNode : IDisposable
{
    private readonly TempDirectory _directory = new("lone");
    private readonly KvStateMachine _machine;
    private readonly Engine _engine;
    private readonly SessionServices _services;

    /// <param name="readsLocally">False: reads wait for the engine, as in a cluster.</param>
    /// <param name="fill">Fills the store before it has clients.</param>
    /// <param name="table">Null: the program's.</param>
    public LoneNode(bool readsLocally = true, Action<Store>? fill = null, CommandTable? table = null, Func<long>? clusterMs = null)
    {
        table ??= CommandTable.Default;
        Store = Store.Open(_directory.Sub("data"), new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            Fatal = e => throw new InvalidOperationException("the store gave up", e),
        });
        fill?.Invoke(Store);
        var stats = new ServerStats();
        var executor = new Executor(table, stats, clusterMs: clusterMs);
        _machine = new KvStateMachine(Store, executor);
        _engine = new Engine(_machine, readsLocally, () => Store.Status.BufferBytes, Store.AppliedIndex);
        _services = new SessionServices(
            table, Store, _engine,
            new Proposer(_engine, new FailureReplies(table, moved: false)) { Latency = new BatchLatency(table, stats), Credit = executor.Credit },
            executor, new FakeNode { Channels = executor.Channels, State = executor.State, Store = Store, Stats = stats }, stats, new RespLimits(),
            new SessionSettings(Limits.OutputBufferBytes.Default, ReadLevel.Linearizable, ClientsMax: 1, TimeSpan.Zero) { HandOverWait = TimeSpan.FromMinutes(5) },
            new ChunkedReplies(Store, static () => 64 << 20, stats, NullLogger.Instance, TimeProvider.System));
    }

    public Store Store { get; }

    public SessionServices Services => _services;

    /// <summary>The thread that serves all clients, and the pool: what runs here runs one after another.</summary>
    public TurnLoop Turns { get; } = new();

    /// <summary>The longest entry since <see cref="Forget"/>.</summary>
    public TimeSpan LongestApply => _engine.Longest;

    /// <summary>The longest batch of reads on the applying thread since <see cref="Forget"/>.</summary>
    public TimeSpan LongestRead => _engine.LongestRead;

    /// <summary>Processor time of all that the node has done for its clients, but for long commands.</summary>
    public TimeSpan Worked => Turns.Worked + _engine.Worked;

    /// <summary>No thread that serves clients may apply the last entry.</summary>
    public bool IsLastEntryLong => _engine.IsLastLong;

    /// <summary>The most that an entry left in the store's buffers.</summary>
    public long LargestBuffer => _engine.LargestBuffer;

    /// <summary>The most commands that an entry had.</summary>
    public int MostWrites => _engine.MostWrites;

    /// <summary>The read barriers so far, with the batches that hold only reads.</summary>
    public int Barriers => _engine.Barriers;

    /// <summary>The entries of this node's clients so far.</summary>
    public int Entries => _engine.Entries;

    /// <inheritdoc cref="IConsensusEngine.Redirects"/>
    public bool Redirects
    {
        set => _engine.Redirects = value;
    }

    /// <summary>The time that the following entries carry.</summary>
    public long TimeMs
    {
        get => _engine.StampMs;
        set => _engine.StampMs = value;
    }

    /// <summary>The time that keys expire by, before an entry carries it.</summary>
    public long PresentMs
    {
        set => _engine.TimeMs = value;
    }

    /// <summary>False: no leader is known.</summary>
    public bool HasLeader
    {
        set => _engine.CanMoveClock = value;
    }

    /// <summary>The full disk's words.</summary>
    public string? WriteRefusal
    {
        set => _engine.WriteRefusal = value;
    }

    /// <summary>The words of another node's full disk. It leads.</summary>
    public string? LeaderRefusal
    {
        set => _engine.LeaderRefusal = value;
    }

    /// <summary>Another node leads, and has used so much of its disk reserve. Null: it has space.</summary>
    public ReserveUse? Reserve
    {
        set => _engine.Reserve = value is { } use ? (new ReserveAdmission(_services.Executor.Credit, TimeProvider.System), use) : null;
    }

    /// <summary>What becomes of a read that must be fresh.</summary>
    public ProposalStatus Barrier
    {
        set => _engine.Barrier = value;
    }

    /// <summary>The outcome of the next batches with writes; null: they are applied.</summary>
    public ProposalStatus? WriteFailure
    {
        set => _engine.WriteFailure = value;
    }

    /// <summary>The cluster level of the next entries. Below the minimum level they stand for an old log, which sessions know nothing of.</summary>
    public int Level
    {
        set => _engine.EntryLevel = value;
    }

    /// <summary>The bound that the next entries carry.</summary>
    public uint WriteMiB
    {
        set => _engine.WriteMemory = new WriteMemory(value);
    }

    /// <inheritdoc cref="IConsensusEngine.IsLastLeader"/>
    public bool IsLastLeader
    {
        set => _engine.IsLastLeader = value;
    }

    /// <inheritdoc cref="IConsensusEngine.IsAlone"/>
    public bool IsAlone
    {
        set => _engine.IsAlone = value;
    }

    /// <summary>Runs once, between the closing of the next batch and its execution.</summary>
    public Action AfterNextSeal
    {
        set => _engine.AfterNextSeal = value;
    }

    /// <summary>Hears of each entry of this node's clients after it is applied, and before it is answered.</summary>
    public Action<CommittedEntry>? AfterEntry
    {
        set => _engine.AfterEntry = value;
    }

    /// <summary>Another node has acknowledged these writes. This one applies them only when it asks for a barrier or proposes something.</summary>
    public void Miss(params string[] writes)
    {
        var payload = new byte[EntryHeader.Bytes];
        new EntryHeader(writes.Length, IsLong: false).Write(payload);
        _engine.Missed.Enqueue(
            ([.. payload, .. writes.SelectMany(static write => Wire.Encode([.. write.Split(' ').Select(Wire.Bytes)]).Raw)], TimeMs));
    }

    /// <summary>As <see cref="Miss"/>, and this node's log has the entry. No entry may be applied meanwhile.</summary>
    /// <param name="isLost">A new leader replaces it.</param>
    public void Log(string[] writes, bool isLost = false, bool isOwn = false)
    {
        Miss(writes);
        var index = Store.AppliedIndex + (ulong)_engine.Missed.Count;
        var payload = _engine.Missed.Last().Payload;
        if (isLost)
        {
            _engine.Missed.Clear();
        }

        if (_machine.OnLogged(index))
        {
            _machine.Preview(payload, isOwn);
        }
    }

    /// <summary>The node's status names this leader, whose host gives these answers. 0 is no leader.</summary>
    public void Follow(ulong leader, Func<byte[]?> answer) =>
        (_engine.Status, _engine.HostAnswer) = (FakeNode.OfLeader with { Role = RaftRole.Follower, LeaderId = leader }, answer);

    public NodeStatus Status
    {
        set => _engine.Status = value;
    }

    /// <summary>From now on batches wait.</summary>
    public void HoldBatches() => _engine.Open.Reset();

    /// <summary>They go on at once.</summary>
    public void ResumeBatches() => _engine.Open.Set();

    /// <summary>Once a large batch waits too, or after a moment, they go on.</summary>
    public void ReleaseBatches()
    {
        _ = SpinWait.SpinUntil(() => _engine.HasLarge, TimeSpan.FromMilliseconds(500));
        _engine.Open.Set();
    }

    public void Forget()
    {
        Turns.Forget();
        _engine.Longest = default;
        _engine.LongestRead = default;
    }

    public LoneClient Connect() => new(this, _services);

    /// <summary>The client belongs to a socket loop, so its reads can wait for that loop's rounds. Its socket carries nothing.</summary>
    public LoneClient ConnectOnLoop() => new(this, _services, new Socket(SocketType.Stream, ProtocolType.Tcp));

    public LoneClient Connect(SessionSettings options) => new(this, _services with { Options = options });

    public LoneClient Connect(SessionServices services) => new(this, services);

    public void Dispose()
    {
        Turns.Dispose();
        _engine.Stop();
        _machine.Dispose();
        Store.Dispose();
        _directory.Dispose();
    }

    /// <summary>A client at the other end of two pipes.</summary>
    internal sealed class LoneClient : IDisposable
    {
        private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

        private const int PieceBytes = 64 * 1024;

        private readonly Pipe _commands = new(new PipeOptions(pauseWriterThreshold: 1 << 20));
        private readonly Pipe _replies = new(new PipeOptions(pauseWriterThreshold: 1 << 20));
        private readonly CancellationTokenSource _closed = new();
        private readonly Session _session;
        private readonly Task _running;
        private readonly Socket? _socket;
        private int _asked;

        public LoneClient(LoneNode node, SessionServices services, Socket? socket = null)
        {
            _socket = socket;
            var info = new ClientInfo { Id = 1, RemoteAddress = "c", LocalAddress = "s", FileDescriptor = -1, ConnectedAtMs = 0 };
            _session = new Session(services, new ClientConnection(services, new Ends(_commands.Reader, _replies.Writer), info, CutOff, _closed.Token)
            {
                Socket = socket is null ? null : new PolledSocket(socket, SocketLoop.At(0)),
            });
            _running = node.Turns.Run(_session.RunAsync);
            node._services.Executor.State.Users.Changed += _session.Client.NoteChange;
        }

        public Session Session => _session;

        /// <summary>Of longer replies, the client returns only the end.</summary>
        public int KeptBytes { get; set; } = 4096;

        /// <summary>A command waits at the gate.</summary>
        public bool IsHeld => _session.Held.Wait is not null;

        /// <summary>The node has sent bytes that the client has not taken.</summary>
        public bool HasReplies
        {
            get
            {
                var hasBytes = _replies.Reader.TryRead(out var result);
                if (hasBytes)
                {
                    _replies.Reader.AdvanceTo(result.Buffer.Start);
                }

                return hasBytes;
            }
        }

        /// <summary>The last command that the gate has admitted.</summary>
        public string LastCommand => _session.Info.LastCommand;

        /// <summary>False: the node has closed the connection.</summary>
        public bool IsOpen => !_running.IsCompleted;

        /// <summary>The client closes its half of the connection, and still reads replies.</summary>
        public void ShutDown() => _closed.Cancel();

        /// <summary>As CLIENT KILL does.</summary>
        public void Kill() => _session.Connection.Stop();

        /// <summary>Sends commands at once and takes everything that is answered; returns the end of it, without the reply
        /// to a last command of its own.</summary>
        public string Ask(params byte[][] commands) => Begin(commands).GetAwaiter().GetResult();

        /// <summary>The same, but the caller does not wait. The commands have their turn before those that are sent later.</summary>
        public Task<string> Begin(params byte[][] commands)
        {
            var mark = $"end of {++_asked}";
            _ = SendAsync([.. commands, Wire.Encode(Wire.Bytes("ECHO"), Wire.Bytes(mark)).Raw]);
            return TakeUntilAsync($"${mark.Length}\r\n{mark}\r\n").WaitAsync(Patience);
        }

        /// <summary>The same for a client that may do nothing but log in.</summary>
        public string Say(params byte[][] commands) =>
            AskUntil($"-{Wire.Text(RespError.ProtocolNotInteger)}\r\n", [.. commands, Wire.Encode(Wire.Bytes("HELLO"), Wire.Bytes("x")).Raw]);

        /// <summary>Sends commands at once and takes everything up to an end that the caller knows.</summary>
        public string AskUntil(string end, params byte[][] commands)
        {
            _ = SendAsync(commands);
            return TakeUntilAsync(end).WaitAsync(Patience).GetAwaiter().GetResult();
        }

        public string Say(params string[] command) => Say(Wire.Encode([.. command.Select(Wire.Bytes)]).Raw);

        public string Ask(params string[] command) => Ask(Wire.Encode([.. command.Select(Wire.Bytes)]).Raw);

        public void Dispose()
        {
            _commands.Writer.Complete();
            _replies.Reader.Complete();
            try
            {
                _running.WaitAsync(Patience).GetAwaiter().GetResult();
            }
            catch (OperationCanceledException)
            {
                // It was cut off while a command waited: ordinary in a client's life.
            }

            _session.Dispose();
            _socket?.Dispose();
            _closed.Dispose();
        }

        private void CutOff(string reason) => _commands.Writer.Complete();

        public async Task SendAsync(byte[][] commands)
        {
            try
            {
                var bytes = new MemoryStream(commands.Sum(static command => command.Length));
                Array.ForEach(commands, command => bytes.Write(command));

                // As a socket would bring it.
                foreach (var piece in bytes.GetBuffer().Chunk(PieceBytes))
                {
                    _ = await _commands.Writer.WriteAsync(piece);
                }
            }
            catch (InvalidOperationException)
            {
                // The node has closed the connection.
            }
        }

        private async Task<string> TakeUntilAsync(string mark)
        {
            var tail = "";
            while (true)
            {
                var result = await _replies.Reader.ReadAsync();
                foreach (var piece in result.Buffer)
                {
                    var kept = piece.Span[Math.Max(0, piece.Length - KeptBytes)..];
                    tail += Wire.Text(kept);
                    tail = tail[Math.Max(0, tail.Length - KeptBytes)..];
                }

                _replies.Reader.AdvanceTo(result.Buffer.End);
                if (tail.EndsWith(mark, StringComparison.Ordinal))
                {
                    return tail[..^mark.Length];
                }

                if (result.IsCompleted)
                {
                    return tail;
                }
            }
        }

        private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
    }

    /// <summary>An engine that agrees with itself at once: each batch is an entry, applied by one thread.</summary>
    private sealed class Engine : IConsensusEngine
    {
        private readonly BlockingCollection<Proposal?> _batches = [];
        private readonly ConcurrentQueue<Proposal> _large = [];
        private readonly IReplicatedStateMachine _machine;
        private readonly bool _readsLocally;
        private readonly Func<long> _bufferBytes;
        private readonly Lock _working = new();
        private TimeSpan _worked;
        private readonly Thread _thread;
        private ulong _index;
        private int _barriers;

        public Engine(IReplicatedStateMachine machine, bool readsLocally, Func<long> bufferBytes, ulong index)
        {
            _index = index;
            _bufferBytes = bufferBytes;
            _machine = machine;
            _readsLocally = readsLocally;
            _thread = new Thread(Run) { IsBackground = true };
            _thread.Start();
        }

        public int Barriers => Volatile.Read(ref _barriers);

        public int Entries { get; private set; }

        public bool Redirects { get; set; }

        public long StampMs { get; set; } = 1;

        public TimeSpan Longest { get; set; }

        public TimeSpan LongestRead { get; set; }

        /// <summary>It waits for the end of a batch that has answered already.</summary>
        public TimeSpan Worked
        {
            get
            {
                lock (_working)
                {
                    return _worked;
                }
            }
        }

        public bool IsLastLong { get; private set; }

        public long LargestBuffer { get; private set; }

        public int MostWrites { get; private set; }

        public int EntryLevel { get; set; } = KvNode.Commands.ClusterLevel.OfThisProgram;

        public int ClusterLevel => Math.Max(EntryLevel, KvNode.Commands.ClusterLevel.Minimum);

        public WriteMemory WriteMemory { get; set; }

        public long TimeMs { get; set; }

        public string? WriteRefusal { get; set; }

        public (ReserveAdmission Admission, ReserveUse Use)? Reserve { get; set; }

        public string? LeaderRefusal { get; set; }

        public ProposalStatus? WriteFailure { get; set; }

        public bool CanMoveClock { get; set; } = true;

        public ProposalStatus Barrier { get; set; } = ProposalStatus.Committed;

        public bool IsLastLeader { get; set; }

        public bool IsAlone { get; set; }

        public ConcurrentQueue<(byte[] Payload, long TimeMs)> Missed { get; } = [];

        public NodeStatus Status { get; set; } = FakeNode.OfLeader;

        public Action? AfterNextSeal { get; set; }

        public Action<CommittedEntry>? AfterEntry { get; set; }

        public Func<byte[]?>? HostAnswer { get; set; }

        public EngineMetrics Metrics => default;

        /// <summary>While it is not set, nothing is taken.</summary>
        public ManualResetEventSlim Open { get; } = new(initialState: true);

        public bool HasLarge => !_large.IsEmpty;

        /// <summary>Large batches have a way of their own, on which they pass whatever waits.</summary>
        public void Propose(Proposal batch)
        {
            if (batch.MayBeOvertaken)
            {
                _large.Enqueue(batch);
            }

            _batches.Add(batch.MayBeOvertaken ? null : batch);
        }

        public bool CanReadLocally(ReadLevel level) => _readsLocally || level == ReadLevel.Local;

        public ValueTask<ReadBarrier> ReadBarrierAsync(ReadLevel level)
        {
            _ = Interlocked.Add(ref _barriers, CanReadLocally(level) ? 0 : 1);
            if (level != ReadLevel.Local && Barrier == ProposalStatus.Committed)
            {
                ApplyMissed();
            }

            return new(new ReadBarrier(new ProposalOutcome(Barrier), _index));
        }

        public ValueTask<byte[]?> AskHostAsync(ulong member, ReadOnlyMemory<byte> question) => new(HostAnswer?.Invoke());

        public void Stop()
        {
            _batches.CompleteAdding();
            _thread.Join();
            _batches.Dispose();
            Open.Dispose();
        }

        public ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change) => throw new NotSupportedException();

        public ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address) => throw new NotSupportedException();

        public ValueTask<AdminOutcome> TransferLeadershipAsync(string? target) => throw new NotSupportedException();

        public ValueTask<AdminOutcome> SnapshotNowAsync() => throw new NotSupportedException();

        public ValueTask<AdminOutcome> ShrinkLogAsync() => throw new NotSupportedException();

        public ValueTask DisposeAsync() => default;

        private void Run()
        {
            foreach (var next in _batches.GetConsumingEnumerable())
            {
                Open.Wait();
                while (_large.TryDequeue(out var large))
                {
                    Execute(large);
                }

                if (next is not null)
                {
                    Execute(next);
                }
            }
        }

        private void ApplyMissed()
        {
            if (Missed.IsEmpty)
            {
                return;
            }

            using var working = _working.EnterScope();
            while (Missed.TryPeek(out var entry))
            {
                _machine.Apply([new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, entry.Payload, null, new EntryStamp(EntryLevel, entry.TimeMs))], []);
                _ = Missed.TryDequeue(out _);
            }
        }

        private void Execute(Proposal batch)
        {
            using var working = _working.EnterScope();
            ApplyMissed();
            var payload = OldPayloads.AtLevel(batch.Seal(), EntryLevel);
            if (AfterNextSeal is { } action)
            {
                AfterNextSeal = null;
                action();
            }

            if (payload.IsEmpty && Barrier != ProposalStatus.Committed)
            {
                batch.Complete(new ProposalOutcome(Barrier));
                return;
            }

            var began = Posix.ThreadTime();
            if (payload.IsEmpty)
            {
                _ = Interlocked.Increment(ref _barriers);
                _machine.Read([batch]);
                batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
                var read = Posix.ThreadTime() - began;
                _worked += read;
                LongestRead = read > LongestRead ? read : LongestRead;
                return;
            }

            if (WriteFailure is { } failure)
            {
                batch.Complete(new ProposalOutcome(failure));
                return;
            }

            var isAdmitted = Reserve is not var (admission, use) || admission.TryAdmit(ref payload, new ReserveState(use, IsLogAhead: false));
            if ((isAdmitted ? WriteRefusal ?? LeaderRefusal : DiskReserve.Refusal) is { } refusal)
            {
                batch.Complete(new ProposalOutcome(ProposalStatus.Dropped, Reason: refusal));
                return;
            }

            Entries++;
            MostWrites = Math.Max(MostWrites, EntryHeader.Read(payload.Span).Count);
            IsLastLong = _machine.IsLong(payload.Span);
            var entry = new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, payload, batch, new EntryStamp(EntryLevel, StampMs, WriteMemory));
            _machine.Apply([entry], []);
            var took = Posix.ThreadTime() - began;
            _worked += took;
            Longest = took > Longest ? took : Longest;
            LargestBuffer = Math.Max(LargestBuffer, _bufferBytes());
            AfterEntry?.Invoke(entry);
            batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
        }
    }
}

/// <summary>One thread that runs everything asynchronous that is begun on it, and notes the longest stretch without a pause.</summary>
internal sealed class TurnLoop : SynchronizationContext, IDisposable
{
    private readonly BlockingCollection<(SendOrPostCallback Run, object? State)> _turns = [];
    private readonly Lock _working = new();
    private readonly Thread _thread;
    private TimeSpan _worked;
    private TimeSpan _longest;

    public TurnLoop()
    {
        _thread = new Thread(Loop) { IsBackground = true };
        _thread.Start();
    }

    /// <summary>To the end of the present turn.</summary>
    public TimeSpan Longest
    {
        get
        {
            lock (_working)
            {
                return _longest;
            }
        }
    }

    /// <summary>Processor time of all turns, to the end of the present one.</summary>
    public TimeSpan Worked
    {
        get
        {
            lock (_working)
            {
                return _worked;
            }
        }
    }

    public void Forget()
    {
        lock (_working)
        {
            _longest = default;
        }
    }

    public Task Run(Func<Task> begin)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Post(_ => _ = begin().ContinueWith(
            task => ended.SetFromTask(task), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default), null);
        return ended.Task;
    }

    public override void Post(SendOrPostCallback d, object? state) => _turns.Add((d, state));

    public void Dispose()
    {
        _turns.CompleteAdding();
        _thread.Join();
        _turns.Dispose();
    }

    private void Loop()
    {
        SetSynchronizationContext(this);
        foreach (var (run, state) in _turns.GetConsumingEnumerable())
        {
            using var working = _working.EnterScope();
            var began = Posix.ThreadTime();
            run(state);
            var took = Posix.ThreadTime() - began;
            _worked += took;
            _longest = took > _longest ? took : _longest;
        }
    }
}
