using System.Collections.Concurrent;
using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Sockets;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class LoopDeliveriesTests
{
    // The nodes of other tests have fewer loops.
    private static readonly SocketLoop Loop = SocketLoop.At(7);

    private readonly Proposer _proposer = new(null!, new FailureReplies(CommandTable.Default, moved: false));
    private readonly ConcurrentQueue<(string Reply, bool IsOnLoop)> _delivered = new();

    [Fact]
    public void TheLoopDeliversTheRepliesOfItsClients()
    {
        Complete(1, Loop);
        Assert.True(SpinWait.SpinUntil(() => !_delivered.IsEmpty, TimeSpan.FromMinutes(1)));
        Assert.Equal([(":1\r\n", true)], _delivered);
    }

    [Fact]
    public void ABatchThatTheApplierDeliversDoesNotPassThoseThatWaitForTheLoop()
    {
        const int Batches = 3000;
        for (var i = 1; i <= Batches; i++)
        {
            Complete(i, i % 3 == 0 ? null : Loop);
        }

        Assert.Equal(Enumerable.Range(1, Batches).Select(static i => $":{i}\r\n"), _delivered.Select(static delivered => delivered.Reply));
    }

    [Fact]
    public void OneSinkWithoutALoopKeepsTheWholeBatchWithTheApplier()
    {
        Complete(1, Loop, null, Loop);
        Assert.Equal(Enumerable.Repeat((":1\r\n", false), 3), _delivered);
    }

    private void Complete(int reply, params ReadOnlySpan<SocketLoop?> loops)
    {
        var batch = new CommandBatch(_proposer, Loop.Index);
        for (var run = 0; run < loops.Length; run++)
        {
            batch.AddWrite(new Sink(_delivered, loops[run]), "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n"u8);
            batch.Replies.Integer(reply);
            batch.EndRun(run);
        }

        _ = batch.Close();
        batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
    }

    private sealed class Sink(ConcurrentQueue<(string, bool)> delivered, SocketLoop? loop) : OwnReplies
    {
        public override SocketLoop? Loop => loop;

        protected override void Take(ReadOnlySpan<byte> replies, int operations) => delivered.Enqueue((Wire.Text(replies), LoopDeliveriesTests.Loop.IsCurrent));
    }
}
