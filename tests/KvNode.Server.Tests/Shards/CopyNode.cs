using System.Globalization;
using System.IO.Hashing;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Lists;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Shards;
using KvNode.Shards.Copy;
using KvNode.Storage;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>One side of a copy of slots: a state machine with a real store. Its rows for pieces lack the checks of a move.</summary>
internal sealed class CopyNode(string directory) : IDisposable
{
    private static readonly CommandTable Table = new([.. CommandTable.Default.Features, new Feature([]) { NodeCommands = [Row()] }]);

    public MachineNode Node { get; private set; } = Open(directory);

    public Store Store => Node.Store;

    /// <summary>The time of the next entry.</summary>
    public long ClockMs { get; set; } = 1_000_000;

    /// <summary>The cluster level of the next entry.</summary>
    public int Level { get; set; } = ClusterLevel.Second;

    /// <summary>All that replicas have got, with a bar between commands.</summary>
    public string ReplicaText => string.Join('|', Wire.Text(ReplicaBytes).Split('*', StringSplitOptions.RemoveEmptyEntries)
        .Select(static command => string.Join(' ', command.Split("\r\n").Where(static (_, i) => i > 0 && i % 2 == 0))));

    public byte[] ReplicaBytes => Node.State.Replicas.Backlog is { } stream ? MachineNode.Read(stream, stream.First) : [];

    public static byte[] Encode(IEnumerable<string> words) => CommandArgs.Encode([.. words.Select(Wire.Bytes)]);

    public void Dispose() => Node.Dispose();

    public void Restart()
    {
        Node.Dispose();
        Node = Open(directory);
    }

    /// <summary>Applies one entry of commands whose words have no blanks.</summary>
    /// <returns>The replies.</returns>
    public string Run(params string[] commands) => Apply([.. commands.Select(static command => Encode(command.Split(' ')))]);

    public string Apply(params byte[][] commands)
    {
        var replies = new Replies();
        var batch = new CommandBatch(new Proposer(null!, new FailureReplies(Table, moved: false)));
        Array.ForEach(commands, command => batch.AddWrite(replies, command));
        var stamp = new EntryStamp(Level, ClockMs);
        Node.Machine.Apply([new CommittedEntry(new EntryId(1, Store.AppliedIndex + 1), EntryKind.Normal, batch.Close(), batch, stamp)], "x"u8);
        batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
        return replies.Text;
    }

    /// <summary>The clocks step back by so much, and the cluster's time goes on.</summary>
    public void StepBack(long milliseconds)
    {
        var offsetMs = Store.ClockOffset.Ms + milliseconds;
        Node.StepClock(new EntryId(1, Store.AppliedIndex + 1), ClockMs - offsetMs, offsetMs);
    }

    public ChangeQueue Follow(SlotSet slots) => Node.State.Feature<CopyFeature>().Follow(slots, static () => { });

    public void Step(CopyWalk walk, int keysMax = ShardLimits.CopyStretchKeysMax)
    {
        using var view = Store.OpenView();
        walk.Step(view, keysMax);
    }

    public string TryImport(byte[] piece, SlotSet slots) => Apply(Step("PIECE", $"{slots}", piece));

    public void Import(byte[] piece, SlotSet slots)
    {
        Assert.InRange(piece.Length, 1, ShardLimits.CopyPieceBytesMax);
        Assert.Equal("+OK\r\n", TryImport(piece, slots));
    }

    public void Take(CopyNode source)
    {
        using var view = source.Store.OpenView();
        _ = Apply(Step("TAKE", $"{view.Revision}", CommandNumbers.Text(view.WallMs)));
    }

    /// <summary>Makes the node a shard that imports these slots, and serves all others.</summary>
    public void Hide(SlotSet slots) => Apply(Step("HIDE", $"{slots}", []));

    public void Drop() => Apply(Step("DROP", "", []));

    /// <param name="leftover">The slots that the entries may delete from; null: those that the leader walks.</param>
    /// <returns>The number of entries.</returns>
    public int Trim(SlotSet slots, SlotSet? leftover = null)
    {
        var entries = 0;
        for (var walk = new TrimWalk(slots); walk.Next(Store) is { } stretch; entries++)
        {
            _ = Apply(Step("TRIM", $"{leftover ?? slots}", stretch));
        }

        return entries;
    }

    /// <summary>A line for each key of these slots that is there at this time: its revision, its expiry and a hash of all that it holds.</summary>
    public List<string> Describe(SlotSet slots, long timeMs = 0)
    {
        using var view = Store.OpenView();
        view.ShowTime(timeMs);
        using var keys = view.Scan();
        var lines = new List<string>();
        while (keys.MoveNext())
        {
            if (slots.ContainsKey(SpreadRule.Everything, database: 0, keys.Key))
            {
                var (info, name) = (keys.Info, Wire.Text(keys.Key[..Math.Min(20, keys.Key.Length)]));
                var tag = view.Layouts[info.Kind].PlainTag;
                lines.Add($"{name} ({keys.Key.Length}) type {(int)tag} revision {info.Revision} expires {info.ExpireAtMs} {HashOf(view, keys, tag):x}");
            }
        }

        return lines;
    }

    /// <summary>The stores may differ in the positions of a list's elements, and in due fields.</summary>
    private static ulong HashOf(KeyspaceView view, KeyCursor key, ValueKind tag)
    {
        var hash = new XxHash3();
        hash.Append(key.Value.Join());
        hash.Append(tag is HashType.Tag or ListType.Tag ? default : view.MetadataOf(key.Key));
        using var items = tag == HashType.Tag ? view.Hash(key.Key).Scan() : view.ItemsOf(key.Key).Scan();
        while (items.MoveNext())
        {
            hash.Append(tag == ListType.Tag ? default : items.Name);
            hash.Append(BitConverter.GetBytes(items.Value.Length));
            hash.Append(items.Value);
            hash.Append(BitConverter.GetBytes(tag == HashType.Tag ? view.Hash(key.Key).TimeOf(items.Name) : 0));
        }

        return hash.GetCurrentHashAsUInt64();
    }

    private static byte[] Step(string name, string text, byte[] bytes) => CommandArgs.Encode(Wire.Bytes("TEST.STEP"), Wire.Bytes(name), Wire.Bytes(text), bytes);

    private static MachineNode Open(string directory) => new(
        directory,
        new StoreOptions { Layouts = DataTypes.Layouts, WriteBufferBytes = 1 << 20, Fatal = static e => throw new InvalidOperationException("the store gave up", e) },
        table: Table);

    private static WriteCommand Row() => new("TEST.STEP", 4, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server", "A step of a copy.", RunStep);

    private static void RunStep(ref WriteContext cx)
    {
        var (text, refusal) = (Wire.Text(cx.Args[2]), (string?)null);
        switch (Wire.Text(cx.Args[1]))
        {
            case "PIECE":
                refusal = SlotImport.Apply(ref cx, cx.Args[3], SlotSet.Parse(text));
                break;
            case "TAKE":
                SlotImport.Take(cx.Db, long.Parse(text, CultureInfo.InvariantCulture), long.Parse(cx.Args[3], CultureInfo.InvariantCulture));
                break;
            case "HIDE":
                SlotTable.AllServed.With(SlotSet.Parse(text), SlotState.Imported).Save(cx.Db);
                break;
            case "TRIM":
                SlotTrim.Apply(cx.Db, cx.Args[3], SlotSet.Parse(text));
                break;
            default:
                SlotImport.Drop(cx.Db);
                break;
        }

        cx.Reply.SimpleString(Wire.Bytes(refusal ?? "OK"));
    }

    private sealed class Replies : ReplyReceiver
    {
        public string Text { get; private set; } = "";

        public override int Protocol => 2;

        public override int Database => 0;

        public override bool HasKept => false;

        public override void CutOff(string reason) => Assert.Fail(reason);

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies) => Text += Wire.Text(replies);

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => Text += Wire.Text(replies);
    }
}
