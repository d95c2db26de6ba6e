using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Compiles scripts and libraries, and runs them on a view: in a write when the entry is applied, on each node for itself.
/// Any thread.</summary>
internal sealed class ScriptRunner : IFeature
{
    // Wrong sources too: to find the error again takes as long.
    private readonly ScriptCache<CompiledScript> _scripts = new(CommandLimits.CompiledSourceBytesMax);

    // There is room for all that are stored, because to load one again may take seconds.
    private readonly ScriptCache<FunctionLibrary> _libraries = new(CommandLimits.FunctionsBytesMax);
    private ClusterState _state = null!;
    private ScriptHost? _spare;
    private volatile bool _knowsReaders;
    private volatile IFeatureHost? _node;
    private string? _ruleBreaker;

    /// <summary>The interpreter has failed. The script has changed nothing.</summary>
    public event Action<Exception>? DefectFound;

    public static CommandSpec[] Commands => [.. ScriptCommands.Table, .. FunctionCommands.Table];

    /// <summary>This node has compiled a script that is flagged as only reading.</summary>
    public bool KnowsReaders => _knowsReaders;

    /// <summary>Takes the lines of <c>redis.log</c> of this node's clients from <see cref="LogLevel"/> on, each behind its user's name.</summary>
    public Action<ScriptLogLevel, string, string>? Logged { get; set; }

    public ScriptLogLevel LogLevel { get; set; }

    /// <summary>The sources that EVAL_RO has brought to this node. Other nodes do not know them, so no write may use them.</summary>
    public ScriptCache<byte[]> ReadSources { get; } = new(CommandLimits.CompiledSourceBytesMax);

    public ScriptTotals Totals { get; } = new();

    public WalkingScripts Walkers { get; } = new();

    public void Attach(ClusterState state) => _state = state;

    public void Start(IFeatureHost host, TimeProvider time) => _node = host;

    /// <summary>The name of a script of this node's clients that has broken <see cref="ScriptSlotRule.Strict"/> since the last call; null: none has.</summary>
    public string? TakeRuleBreaker() => Interlocked.Exchange(ref _ruleBreaker, null);

    /// <summary>A compiled script, if this node still has it.</summary>
    /// <param name="digits">The SHA-1 of the source, in lower case.</param>
    public CompiledScript? FindScript(ReadOnlySpan<byte> digits) => _scripts.Find(digits);

    /// <summary>Compiles a source, or remembers that it has.</summary>
    public CompiledScript Compile(ScriptName name, ReadOnlySpan<byte> source)
    {
        if (_scripts.Find(name.Digits) is not { } known)
        {
            _ = Script.TryCompile(source, out var script, out var error);
            known = new CompiledScript(name, script, error);
            _scripts.Add(name.Digits, known, source.Length);
            _knowsReaders |= script?.Flags.HasFlag(ScriptFlags.NoWrites) == true;
        }

        return known;
    }

    /// <summary>A compiled library, if this node still has it.</summary>
    /// <param name="name">The SHA-1 of the source, in lower case.</param>
    public FunctionLibrary? FindLibrary(string name, int level) => _libraries.Find(CacheName(stackalloc byte[name.Length + 1], name, level));

    /// <summary>Loads a new library. Whether it may take so long depends on the settings at this place of the log, so no earlier result
    /// counts.</summary>
    /// <param name="budget">Gets what is left of it.</param>
    /// <param name="client">The end of the budget counts as a refusal for its user.</param>
    /// <returns>Null when the source is wrong.</returns>
    public FunctionLibrary? Load(ReadOnlySpan<byte> source, ref ScriptSettings budget, out byte[] error, ClientInfo? client = null)
    {
        var host = TakeHost();
        var outcome = FunctionLibrary.Load(source, host, budget);
        GiveBack(host);
        budget = budget with { StepsMax = Math.Max(0, budget.StepsMax - outcome.Steps), BytesMax = Math.Max(0, budget.BytesMax - outcome.Bytes) };
        if (outcome.Defect is { } defect)
        {
            DefectFound?.Invoke(defect);
        }

        if (outcome.IsOutOfBudget)
        {
            client?.CountRefusal();
        }

        error = outcome.Error;
        if (outcome.Library is { } library)
        {
            var name = Script.NameOf(source);
            _libraries.Add(CacheName(stackalloc byte[name.Length + 1], name, FunctionStore.LevelOf(library)), library, source.Length);
        }

        return outcome.Library;
    }

    /// <summary>Loads a library that was new once. It succeeds at every node, whatever the settings are now.</summary>
    public FunctionLibrary Reload(ReadOnlySpan<byte> source, int level)
    {
        var budget = new ScriptSettings
        {
            StepsMax = CommandLimits.ScriptSteps.Max,
            BytesMax = CommandLimits.ScriptMemoryBytes.Max,
            FollowsRedis70 = level < Since.Redis74Replies,
            LacksJsonArrayMarks = level < Since.JsonArrayMarks,
            ReportsRedis8 = level == Since.RedisVersionSetting,
        };
        var library = Load(source, ref budget, out _);
        Invariant.Check(library is not null, "a library that was stored can be loaded");
        return library;
    }

    /// <summary>Runs a script or a function, and answers. The keys and arguments of the command are the script's.</summary>
    public void Run(IRunnable script, in WriteContext cx) =>
        Run(script, cx.Args, cx.Db, cx.Db, cx.Reply, cx.Level, cx.Channels, cursors: null, (User?)cx.User, cx.ScriptBudget?.Writes, cx.HasNoSpace, cx.IsInOneSlot);

    /// <summary>The same for one that only reads.</summary>
    public void Run(IRunnable script, in ReadContext cx)
    {
        if (cx.ScriptBudget is not null)
        {
            // The transaction has started the meter.
            RunRead(script, cx);
            return;
        }

        var budget = CommandUser.BudgetOfRead(_state, cx.Db, cx.Reply, cx.User ?? _state.Users.Default);
        cx.Db.Meter.Start(budget.WorkMax, budget.BytesMax);
        try
        {
            RunRead(script, cx);
        }
        catch (OverBudgetException e)
        {
            _ = _state.Table.TryFindRow(cx.Args, out var command);
            cx.Reply.Error(budget.Refusal(command!, e, BudgetStep.Read, ClientInfo.Behind(cx.Reply)));
        }
        finally
        {
            cx.Db.Meter.Stop();
        }
    }

    private void RunRead(IRunnable script, in ReadContext cx) =>
        Run(script, cx.Args, cx.Db, writes: null, cx.Reply, cx.Level, channels: null, cx.Cursors, (User?)cx.User, cx.ScriptBudget?.Reads, hasNoSpace: false, cx.IsInOneSlot);

    /// <param name="writes">The same view, if the script may write.</param>
    /// <param name="cursors">See <see cref="ScriptHost.Begin"/>.</param>
    /// <param name="used">By the transaction so far; null outside of one.</param>
    private void Run(
        IRunnable script, CommandArgs args, KeyspaceView view, WriteView? writes, RespWriter reply, int level, Channels? channels,
        ScanCursors? cursors, User? user, ScriptUse? used, bool hasNoSpace, bool isInOneSlot)
    {
        var flags = script.Flags;
        if (hasNoSpace && script is not Script { HasHeader: false } && (flags & (ScriptFlags.NoWrites | ScriptFlags.AllowOutOfMemory)) == ScriptFlags.None)
        {
            RefuseWithoutSpace(reply, used, level);
            return;
        }

        var (ofCluster, table, host) = (ClusterSettings.In(view), SlotTable.In(view), TakeHost());
        var keys = ScriptCommands.KeysOf(args, host.Words, out var arguments);
        var scope = new KeyScope(table?.Rule ?? _state.SpreadKeys, view.Database);
        var expectsShards = _node?.IsClusterMode == true || scope.Rule.HasAnchor;
        var slot = keys.Length > 0 && (table is not null || expectsShards) ? scope.SlotOf(keys[0]) : used?.Slot;
        if (host.Slots.Begin(script, table, scope.Rule, ofCluster.ScriptSlots, slot, expectsShards, isInOneSlot) is { IsEmpty: false } refusal)
        {
            GiveBack(host);
            reply.Error(refusal);
            return;
        }

        var walked = used?.Walked ?? 0;
        var mayWrite = writes is not null && !flags.HasFlag(ScriptFlags.NoWrites);

        // Each run draws other numbers, and all nodes the same.
        var seeds = new SeededRandom(writes is null ? (ulong)Random.Shared.NextInt64() : (ulong)writes.Revision ^ ((ulong)writes.WallMs << 20));
        host.Watch.Begin(ClientInfo.Behind(reply), user?.Name ?? User.DefaultName);
        user ??= _state.Users.DefaultIn(view);
        host.Begin(view, mayWrite ? writes : null, level, channels, cursors, user, walked, seeds.Next());
        var settings = SettingsOf(ofCluster, user, writes is null ? _state.OwnMemory : _state.EntryMemory, used, level, (int)seeds.Next());
        host.ReplyBytesMax = settings.BytesMax;
        host.Renames = ofCluster.Renames;
        host.HasNoSpace = hasNoSpace && !flags.HasFlag(ScriptFlags.AllowOutOfMemory);
        var database = view.Database;
        host.Mark = writes?.Mark() ?? default;
        var messages = channels?.Mark() ?? 0;
        var journaled = _state.Journal?.Count ?? 0;
        _state.Journal?.BeginScript(script);
        host.Caching = TrackedReads.CallerOf(reply);
        host.Caching?.BeginScript(view, keys);
        var outcome = script.Run(host, keys, arguments, settings);
        writes?.Meter.AddExemptWork(outcome.Steps * CommandLimits.ScriptStepLoad);
        used?.Steps += outcome.Steps;
        used?.Walked = host.Walked;
        NoteSlots(script, args, scope, host.Slots, reply);
        var isVoid = table is not null && IsVoidInShard(host, used, level, isLogged: writes is not null, ref outcome);
        isVoid = isVoid || (writes is not null && HasMetLimit(host, level, ref outcome));
        if (isVoid || outcome.End is ScriptEnd.OutOfBudget or ScriptEnd.Defect)
        {
            writes?.UndoTo(host.Mark);
            channels?.UndoTo(messages);
            if (writes is not null)
            {
                _state.HasRolledBack = true;
                _state.Journal?.UndoTo(journaled);
            }
        }
        else if (writes is not null)
        {
            using var paused = view.Meter.Pause();
            host.KeepCursors(writes);
        }

        view.Database = database;
        End(host, args, outcome, reply, isForFront: isInOneSlot && used is null);
    }

    /// <summary>At <c>maxmemory</c>, Redis refuses a function, or a script with a header, like any command that needs space: together with its transaction.</summary>
    private static void RefuseWithoutSpace(RespWriter reply, ScriptUse? used, int level)
    {
        if (level < Since.WholeScripts)
        {
            reply.Error("OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"u8);
        }
        else if (used is not null)
        {
            used.Refusal = RespError.ExecRefused([(byte)'-', .. RespError.OutOfMemory]);
        }
        else
        {
            reply.Error(RespError.OutOfMemory);
        }
    }

    /// <summary>A script is whole or undone. So a limit of size that has refused one of its commands ends it with that error, even if <c>pcall</c> has caught it.</summary>
    /// <param name="outcome">Gets the reply for the client.</param>
    /// <returns>True when the caller must take the writes back.</returns>
    private bool HasMetLimit(ScriptHost host, int level, ref ScriptOutcome outcome)
    {
        if (outcome.End is ScriptEnd.OutOfBudget or ScriptEnd.Defect)
        {
            return false;
        }

        if (_state.FullNamespaces?.Exceeded is { } name)
        {
            outcome = outcome with { Reply = [(byte)'-', .. SpaceNeed.Refusal(name), .. "\r\n"u8] };
            return true;
        }

        if (level >= Since.WholeScripts && host is { HasWritten: true, LimitError: { } error })
        {
            outcome = outcome with { Reply = error };
            return true;
        }

        return false;
    }

    private static ScriptSettings SettingsOf(ClusterSettings ofCluster, User user, MemoryBound memory, ScriptUse? used, int level, int seed)
    {
        var isFirstLevel = level < Since.Redis74Replies;
        var steps = WorkBudget.StepsOf(ofCluster, user.Rights.WorkBudgetMs);
        var settings = memory.Limit(ofCluster.ForScripts with
        {
            StepsMax = steps,
            StepsOrigin = steps == ofCluster.ScriptSteps ? null : $"its budget of steps (the user's rule work-budget={user.Rights.WorkBudgetMs} lowers script-steps)",
            HasUnguardedMath = isFirstLevel,
            FindsGarbage = !isFirstLevel,
            FollowsRedis70 = isFirstLevel,
            LacksJsonArrayMarks = level < Since.JsonArrayMarks,
            HasFullPrices = level >= Since.FullPrices,
            RandomSeed = seed,
        });
        return used is null ? settings : used.Limit(settings);
    }

    /// <param name="isForFront">A front gets the reply as that of a whole request.</param>
    private void End(ScriptHost host, CommandArgs args, in ScriptOutcome outcome, RespWriter reply, bool isForFront)
    {
        if (outcome.Defect is { } defect)
        {
            DefectFound?.Invoke(defect);
        }

        host.Caching?.EndScript(host.HasRead);
        host.Caching = null;
        var overBudget = host.OverBudget;
        if (overBudget is null && outcome.End == ScriptEnd.OutOfBudget)
        {
            host.Watch.Client?.CountRefusal();
        }

        host.Watch.End(args, overBudget is null ? outcome.Reply : default);
        GiveBack(host);
        if (overBudget is not null)
        {
            throw overBudget;
        }

        // Only the node gives the reply of a hand-over, and the session must recognize it.
        var isOwnReply = isForFront && !outcome.Reply.AsSpan().SequenceEqual(ShardCheck.HandingOverReply);
        Answer(isOwnReply ? outcome with { Reply = ScriptErrorMark.Add(outcome.Reply) } : outcome, reply);
    }

    /// <summary>A script that a shard has refused a command keeps none of its writes. From cluster level 7 on it may catch the error and go on, as in
    /// Redis Cluster. Symfony's cache, for example, deletes the keys that its script can reach, and leaves the others to the client.</summary>
    /// <param name="isLogged">All nodes run it. Otherwise it cannot take its transaction back.</param>
    /// <param name="outcome">Gets the reply for the client.</param>
    /// <returns>True when the caller must take the writes back.</returns>
    private static bool IsVoidInShard(ScriptHost host, ScriptUse? used, int level, bool isLogged, ref ScriptOutcome outcome)
    {
        used?.Slot ??= host.Slots.Slot;
        var hasGoneOn = level >= Since.CaughtShardRefusals && outcome.End == ScriptEnd.Returned && host.HasWritten;
        var mustWait = host.Slots.HasMetHandOver || (hasGoneOn && host.Slots.HasMetUnsettledSlot);
        if (level >= Since.ShardRefusals && mustWait && (isLogged || used is null))
        {
            used?.Refusal = Encoding.ASCII.GetBytes(ShardCheck.HandingOver);
            outcome = outcome with { Reply = ShardCheck.HandingOverReply };
            return true;
        }

        if (level >= Since.ShardRefusals && (hasGoneOn ? host.Slots.AllShardsRefusal : host.Slots.FirstRefusal) is { } refusal && host.HasWritten)
        {
            outcome = outcome.End == ScriptEnd.Returned ? outcome with { Reply = [(byte)'-', .. refusal, .. "\r\n"u8] } : outcome;
            return true;
        }

        // The node repeats a script with this reply, so a script must not give it by itself.
        outcome = outcome.Reply.AsSpan().SequenceEqual(ShardCheck.HandingOverReply) ? outcome with { Reply = [.. "-ERR "u8, .. outcome.Reply.AsSpan(1)] } : outcome;
        return false;
    }

    private void NoteSlots(IRunnable script, CommandArgs args, in KeyScope scope, ScriptSlots slots, RespWriter reply)
    {
        if (slots.ReachesUnnamedKeys)
        {
            Walkers.Add(args);
        }

        if ((!slots.BreaksStrictRule && slots.Forecast is null) || _node is not { } node || ClientInfo.Behind(reply) is null)
        {
            return;
        }

        var name = script is Script source ? source.Sha1 : Encoding.Latin1.GetString(args[1]);
        if (slots.BreaksStrictRule)
        {
            _ = Interlocked.Increment(ref node.Stats.CrossSlotCommands);
            _ruleBreaker = name;
        }

        if (slots.Forecast is var (example, error) && CommandTable.Default.TryFindRow(args, out var call))
        {
            node.Stats.Forecast.Add($"{RequestExample.Of(call, args, scope)} ({name}) calls {example}", error);
        }
    }

    private static void Answer(in ScriptOutcome outcome, RespWriter reply)
    {
        if (outcome.Reply is [(byte)'-', ..])
        {
            reply.CountedError(outcome.Reply.AsSpan(1, outcome.Reply.Length - 3));
        }
        else if (reply.Protocol == 3 || outcome.Reply[0] is (byte)':' or (byte)'$' or (byte)'+')
        {
            reply.Raw(outcome.Reply);
        }
        else
        {
            ReplyConversion.WriteAsResp2(reply, outcome.Reply);
        }
    }

    private static ReadOnlySpan<byte> CacheName(Span<byte> target, string sha1, int level)
    {
        target[Encoding.ASCII.GetBytes(sha1, target)] = (byte)level;
        return target;
    }

    private ScriptHost TakeHost() => Interlocked.Exchange(ref _spare, null) ?? new ScriptHost(_state.Table, _state);

    private void GiveBack(ScriptHost host)
    {
        host.Words.End();
        Interlocked.Exchange(ref _spare, host)?.Dispose();
    }
}

internal static class ScriptRunnerAccess
{
    extension(ClusterState state)
    {
        public ScriptRunner Scripts => state.Feature<ScriptRunner>();
    }
}
