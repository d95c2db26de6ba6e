using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>TS.READ waits at a follower for what the leader writes.</summary>
public sealed class SeriesWaitTests
{
    [Fact]
    public void AReadWaitsForItsSamplesItsTimeOrTheEndOfItsKey()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        using var writer = Harness.Cluster.Connect(leader);
        using var reader = Harness.Cluster.Connect(follower);

        Assert.Equal("1", Await("TS.READ s $ BLOCK 0 1", "TS.ADD s 1 1"));
        Assert.Equal("2 3", Await("TS.READ s $ BLOCK 0 2 MAX_COUNT 2", "TS.ADD s 2 1", "TS.MADD s 3 nan s 4 1"));
        Assert.Equal("4 5", Await("TS.READ s + BLOCK 0 2", "TS.ADD s 5 1"));
        Assert.Equal("4 5", TimesOf(Ask(reader, "TS.READ s 4 BLOCK 20 3")));
        Assert.Equal("", TimesOf(Ask(reader, "TS.READ none - BLOCK 20 1")));
        Assert.Equal("10", Await("TS.READ d - BLOCK 0 1", "TS.CREATE d", "TS.CREATERULE s d AGGREGATION sum 10", "TS.MADD s 11 1 s 21 1"));

        // Only a read that would have to wait is refused.
        const string Refusal = "TSDB: blocking TS.READ (with BLOCK) is not allowed";
        Array.ForEach(["MULTI", "TS.READ s 21 BLOCK 0 1", "TS.READ s 21 BLOCK 0 2"], command => Ask(reader, command));
        var replies = Ask(reader, "EXEC");
        Assert.Equal("21", TimesOf(replies[0]));
        Assert.StartsWith(Refusal, replies[1].Text, StringComparison.Ordinal);
        Assert.Contains(Refusal, Ask(reader, "EVAL return(redis.call('TS.READ','s','$','BLOCK',0,1)) 1 s").Text, StringComparison.Ordinal);

        Assert.Equal("", Await("TS.READ d - BLOCK 0 9", "DEL d"));
        Assert.Equal("", Await("TS.READ short $ BLOCK 0 2", "TS.ADD short 1 1", "PEXPIRE short 100"));
        Assert.StartsWith("WRONGTYPE", Await("TS.READ s $ BLOCK 0 1", "SET s text"), StringComparison.Ordinal);

        // So many samples would make a long read, which never waits.
        Assert.False(writer.Call("EVAL", "for i = 1, 9999 do redis.call('TS.ADD', KEYS[1], i, i / 7) end", 1, "long").IsError);
        Assert.Equal("", Await("TS.READ long - BLOCK 0 10000", "FLUSHALL"));

        string Await(string read, params string[] writes)
        {
            reader.Send(WordsOf(read));
            reader.Flush();
            foreach (var write in writes)
            {
                cluster.WaitUntil(
                    () => Harness.Cluster.Ask(follower, "INFO", "clients").Text.Contains("\nblocked_clients:1\r", StringComparison.Ordinal), $"{read} does not wait");
                Assert.False(Ask(writer, write).IsError, write);
            }

            return TimesOf(reader.Read());
        }
    }

    private static RespArgument[] WordsOf(string command) => [.. command.Split(' ').Select(static word => (RespArgument)word)];

    private static RespValue Ask(RespClient client, string command) => client.Call(WordsOf(command));

    private static string TimesOf(RespValue reply) => reply.IsError ? reply.Text : string.Join(' ', reply.Items!.Select(static sample => sample[0].Integer));
}
