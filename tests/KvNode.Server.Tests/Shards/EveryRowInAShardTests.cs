using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each row of the table meets a slot that is not served, behind the gate. One node has keys in that slot, and its twin has none. Their
/// replies must be equal, and the keys must stay as they are. So the test does not trust what a row says of its keys.</summary>
public sealed class EveryRowInAShardTests
{
    private const int Calls = 12;

    private static readonly string[] Values = ["SET {0}a 12", "HSET {0}b a 1", "RPUSH {0}c 1 a", "SADD {0}d a 1", "ZADD {0}e 1 a", "XADD {0}f 1-1 a 1"];

    // DBSIZE counts hidden keys of which no move knows, and a flush removes them. The others tell of the node, or answer by chance.
    private static readonly string[] LeftOut = ["DBSIZE", "FLUSHALL", "FLUSHDB", "TIME", "RANDOMKEY", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"];

    [Theory]
    [InlineData((int)SlotState.Foreign)]
    [InlineData((int)SlotState.Sealed)]
    [InlineData((int)SlotState.Imported)]
    public void NoCommandReadsOrChangesAKeyThatIsNotServed(int state)
    {
        using SlotNode node = new(), twin = new();
        Fill(node, "{h}");
        Fill(twin, "{h}");
        _ = node.Write("DEL none");
        _ = twin.Write("DEL {h}a {h}b {h}c {h}d {h}e {h}f");
        var before = HiddenOf(node);
        Array.ForEach([node, twin], each => each.Set((SlotState)state));
        foreach (var tags in (string[][])[["{h}"], ["{s}", "{h}"]])
        {
            var fuzz = new CommandFuzz(new Random(state), IsWanted) { IsSmall = true, Keys = [.. tags.SelectMany(static tag => "abcdefg".Select(name => tag + name))] };
            foreach (var row in fuzz.Rows)
            {
                Array.ForEach([node, twin], static each => Fill(each, "{s}"));
                for (var call = 0; call < Calls; call++)
                {
                    Compare(node, twin, fuzz.Next(row));
                }

                Assert.True(before == HiddenOf(node), $"{row.Name} has changed a key");
            }
        }
    }

    /// <summary>These do not run on a view, so the gate is their only check.</summary>
    [Fact]
    public void OtherRowsWithKeysAreRefusedAtTheGate()
    {
        using var node = new SlotNode();
        node.Set(SlotState.Foreign);
        using var client = node.Node.Connect();
        var fuzz = new CommandFuzz(new Random(1), static row => row.HasKeys && row is not (ReadCommand or WriteCommand) && row.Name != "SUNSUBSCRIBE") { IsSmall = true, Keys = ["{h}"] };
        foreach (var row in fuzz.Rows)
        {
            Assert.Matches("^-(MOVED|ERR .* is not allowed in a shard)", client.Ask(CommandArgs.Encode(fuzz.Next(row))));
        }
    }

    private static bool IsWanted(CommandSpec row) => row is ReadCommand or WriteCommand or ChunkedCommand && !LeftOut.Contains(row.Name)
        && row.Name != "CONFIG|SET" && row.Name.Split('|')[0] is not ("ACL" or "RAFT");

    private static void Fill(SlotNode node, string tag) => node.Run(OwnTransaction.Encode(
        [SlotNode.Words($"DEL {string.Join(' ', "abcdefg".Select(name => tag + name))}"), .. Values.Select(line => SlotNode.Words(line.Replace("{0}", tag, StringComparison.Ordinal)))]));

    private static void Compare(SlotNode node, SlotNode twin, byte[][] words)
    {
        var raw = CommandArgs.Encode(words);
        using var refusal = new RespWriter();
        if (CommandTable.Default.Admit(CommandReader.Parse(raw), refusal, valueBytesMax: 1 << 20) is not { } row)
        {
            return;
        }

        var transaction = OwnTransaction.Encode([words]);
        var script = CommandArgs.Encode([Wire.Bytes("EVAL"), Wire.Bytes("return redis.pcall(unpack(ARGV))"), Wire.Bytes("0"), .. words]);
        foreach (var (form, isWrite) in (ReadOnlySpan<(byte[], bool)>)[(row is ChunkedCommand ? transaction : raw, row is WriteCommand), (transaction, true), (script, true)])
        {
            var (reply, expected) = (node.Run(form, isWrite), twin.Run(form, isWrite));

            if (reply.Contains("# Keyspace", StringComparison.Ordinal))
            {
                // INFO counts hidden keys.
                continue;
            }

            // A cursor is a random number.
            Assert.True(row is ReadCommand { CursorAt: > 0 } ? !reply.Contains("{h}", StringComparison.Ordinal) && reply[0] == expected[0] : reply == expected, $"{Wire.Text(form)}: {reply} instead of {expected}");
        }
    }

    private static string HiddenOf(SlotNode node)
    {
        using var view = node.Node.Store.OpenView();
        return string.Join(' ', "abcdefg".Select(name => view.VersionOf(Wire.Bytes($"{{h}}{name}"))));
    }
}
