using KvNode.Commands.Types.Lists;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>No write is refused by the size of its keys.</summary>
public sealed class CollectionSizeTests(CollectionSizeTests.Filled filled) : IClassFixture<CollectionSizeTests.Filled>
{
    private const int Members = 550_000;
    private const string Size = "550000";

    /// <summary>Each has the commands and their last reply.</summary>
    public static TheoryData<string, string> Cheap => new()
    {
        { $"SINTERSTORE t set{Size} set3", ":3" },
        { $"ZINTERSTORE t 2 zset{Size} zset3", ":3" },
        { $"EVAL return(redis.call('XINFO','STREAM',KEYS[1])[2]) 1 stream{Size}", $":{Size}" },
        { $"EVAL return(redis.call('SORT_RO',KEYS[1],'BY','x','GET','#','LIMIT',7,1)[1]+0) 1 list{Size}", ":7" },
        { $"GEOSEARCHSTORE t zset{Size} FROMMEMBER 0 BYRADIUS 9 km COUNT 5 ANY", ":5" },
        { $"COPY set{Size} t; SCARD t", $":{Size}" },
    };

    /// <summary>For tests/soak.sh.</summary>
    public static TheoryData<string, string> Long => new()
    {
        { $"ZUNIONSTORE t 2 zset{Size} set3", $":{Size}" },
        { $"ZRANGESTORE t zset{Size} 0 -1; ZREMRANGEBYSCORE t 0 548999", ":549000" },
        { $"COPY zset{Size} t; ZREMRANGEBYRANK t 1 -1", ":549999" },
        { $"GEOSEARCHSTORE t zset{Size} FROMMEMBER 0 BYRADIUS 900 km", $":{Size}" },
        { $"COPY stream{Size} t; XGROUP CREATE t g 0; XREADGROUP GROUP g c STREAMS t >; XGROUP DELCONSUMER t g c", $":{Size}" },
        { $"COPY stream{Size} t; XGROUP CREATE t g 0; XREADGROUP GROUP g c STREAMS t >; XGROUP DESTROY t g", ":1" },
        { "LREM queue 1 0", ":1" },
        { "LINSERT queue BEFORE 1250000 a; LREM queue 0 a", ":1" },
        { "COPY queue t; LTRIM t 1250000 2400000; LLEN t", ":1150001" },
        { "SORT queue DESC LIMIT 0 1100000 STORE t", ":1100000" },
    };

    [Theory]
    [MemberData(nameof(Cheap))]
    public void ACommandOnALargeValueRuns(string commands, string reply)
    {
        using var client = filled.Node.Connect();
        var lines = commands.Split("; ");
        _ = client.Ask("DEL", "t");
        Assert.Equal(reply + "\r\n", lines.Select(line => client.Ask(line.Split(' '))).ToList()[^1]);
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(Long))]
    public void ACommandForAllOfALargeValueRuns(string commands, string reply) => ACommandOnALargeValueRuns(commands, reply);

    /// <summary>A job queue acknowledges so. A search costs the distance to its element.</summary>
    [Fact]
    public void ATransactionRemovesAndInsertsNearTheEndOfALongList()
    {
        using var client = filled.Node.Connect();
        var removals = Enumerable.Range(1, 100).Select(static i => $"LREM list{Size} -1 {Members - i}");
        string[] lines = ["MULTI", .. removals, $"LINSERT list{Size} AFTER 9 10", $"LREM list{Size} 1 10", "EXEC"];
        var replies = client.Ask([.. lines.Select(static line => Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw)]);
        Assert.EndsWith($"*102\r\n{string.Concat(Enumerable.Repeat(":1\r\n", 100))}:{Members - 99}\r\n:1\r\n", replies, StringComparison.Ordinal);
    }

    public sealed class Filled : IDisposable
    {
        internal LoneNode Node { get; } = new(fill: Fill);

        public void Dispose() => Node.Dispose();

        private static void Fill(Store store)
        {
            LargeCollections.Fill(store, 3, Members);
            if (!Soak.IsOn)
            {
                return;
            }

            var view = store.BeginBatch();
            view.BeginCommand();
            using (var queue = view.List("queue"u8))
            {
                for (var i = 0; i < 2_500_000; i++)
                {
                    queue.Push(Wire.Bytes($"{i}"), isFront: false);
                }
            }

            store.Publish(store.AppliedIndex + 1, 1, 0);
            store.Checkpoint();
        }
    }
}
