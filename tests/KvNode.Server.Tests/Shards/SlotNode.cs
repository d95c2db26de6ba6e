using System.Collections.Concurrent;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A <see cref="LoneNode"/> whose slot table a test sets through the log. Keys with the tag <c>{h}</c> have the slot that changes.</summary>
internal sealed class SlotNode : IDisposable
{
    private readonly ConcurrentQueue<SlotTable?> _next = new();

    public SlotNode(bool readsLocally = true) => Node = new LoneNode(readsLocally, table: new CommandTable([.. Features.All(), Feature.Of() with
    {
        NodeCommands = [new WriteCommand("TABLE", 1, KeySpec.None, CommandFlags.AnyKey, "server", "Saves the test's next table.", Save)],
    }]));

    public static int Slot { get; } = ClusterSlots.Of("h"u8);

    public static string Moved { get; } = $"-MOVED {Slot} other:1\r\n";

    public LoneNode Node { get; }

    public static SlotTable TableWith(SlotState state) => SlotTable.AllServed.With(SlotSet.Of(Slot, Slot), state, owner: 7).WithAddress(7, "other:1");

    public static byte[][] Words(string line) => [.. line.Split(' ').Select(Wire.Bytes)];

    public static byte[][] Lines(params string[] lines) => [.. lines.Select(static line => CommandArgs.Encode(Words(line)))];

    public static void WaitUntil(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromMinutes(2)));

    public void Set(SlotState state) => Set(TableWith(state));

    /// <param name="table">Null: the node is no shard any more.</param>
    public void Set(SlotTable? table) => Assert.Equal("+OK\r\n", BeginSet(table).GetAwaiter().GetResult());

    public Task<string> BeginSet(SlotTable? table)
    {
        _next.Enqueue(table);
        return Begin(Lines("TABLE")[0], isWrite: true);
    }

    /// <summary>Runs a command as if it had passed the gate before the table changed.</summary>
    public string Run(byte[] raw, bool isWrite = true) => Begin(raw, isWrite).GetAwaiter().GetResult();

    public string Write(string line) => Run(Lines(line)[0]);

    public string Read(string line) => Run(Lines(line)[0], isWrite: false);

    public void Dispose() => Node.Dispose();

    private Task<string> Begin(byte[] raw, bool isWrite)
    {
        var reply = new Reply();
        if (isWrite)
        {
            Node.Services.Proposer.AddLoneWrite(reply, raw, default);
        }
        else
        {
            Node.Services.Proposer.AddLoneRead(reply, raw);
        }

        return reply.Text.Task;
    }

    private void Save(ref WriteContext cx)
    {
        Assert.True(_next.TryDequeue(out var table));
        SlotTable.Remove(cx.Db);
        table?.Save(cx.Db);
        cx.Reply.Ok();
    }

    private sealed class Reply : OwnReplies
    {
        public TaskCompletionSource<string> Text { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override void Take(ReadOnlySpan<byte> replies, int operations) => Text.SetResult(Wire.Text(replies));
    }
}
