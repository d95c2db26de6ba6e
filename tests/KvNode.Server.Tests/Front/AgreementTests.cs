using System.Text;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class AgreementTests
{
    private const string Changed = "new";

    /// <summary>A shard runs the change, refuses it, or has it already. Its reply and its state may be lost.</summary>
    private static readonly (string? Reply, string State, bool SaysState)[] Outcomes =
    [
        .. new (string? Reply, string State)[] { ("+OK\r\n", Changed), ("-ERR no\r\n", "old"), ("-ERR exists\r\n", Changed), (null, Changed), (null, "old") }
            .SelectMany(static _ => (bool[])[true, false], static (outcome, says) => (outcome.Reply, outcome.State, says)),
    ];

    [Fact]
    public void TheClientGetsASuccessOnlyIfEachOfThreeShardsHasTheChange()
    {
        foreach (var shards in Outcomes.SelectMany(static first => Outcomes.SelectMany(second => Outcomes.Select(third => new[] { first, second, third }))))
        {
            ShardAnswer[] answers =
            [
                .. shards.Select(static (shard, at) =>
                    new ShardAnswer((ulong)at, shard.Reply is null ? null : Encoding.ASCII.GetBytes(shard.Reply), shard.SaysState ? shard.State : null)),
            ];
            var missed = Agreement.Missed(answers);
            if (Array.Exists(answers, static answer => answer.HasSucceeded))
            {
                Assert.All(answers, answer => Assert.True(shards[answer.Shard].State == Changed || missed.Contains(answer.Shard)));
                Assert.True(missed.Length > 0 || Agreement.ReplyOf(answers)[0] == '+');
            }
            else
            {
                // An error says that the command has had no effect, so each shard must have refused it.
                Assert.Equal(Array.Exists(answers, static answer => answer.Reply is null), missed.Length > 0);
            }
        }
    }
}
