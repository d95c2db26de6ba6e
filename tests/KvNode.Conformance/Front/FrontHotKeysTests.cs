using KvNode.Conformance.Http;
using static KvNode.Testing.HotKeyResult;

namespace KvNode.Conformance.Front;

/// <summary>HOTKEYS at the balancer ports of three shards.</summary>
public sealed class FrontHotKeysTests
{
    [Fact]
    public void ARecordingCoversAllShardsFromAnyOfThem()
    {
        using var shards = new ShardSet(3, static _ => ["--http", "127.0.0.1:0", "--leader-wait", "60000"]);
        var front = shards.Front();
        front.Until("MGET {a} {b} {c}", "[nil, nil, nil]");
        shards.Front(0).Expect("HOTKEYS START METRICS 2 CPU NET", "+OK");
        shards.Front(2).Expect("HOTKEYS START METRICS 1 CPU", "-ERR hotkey tracking session already in progress");

        using var http = new HttpWire(HttpNode.AddressOf(shards.Nodes[1]));
        var plain = Measure(front, "SET", "{a}", "a long value") + Measure(shards.Data(2), "GET", "{a}") + Measure(front, "GET", "{a}");
        var overHttp = RequestBytes("GET", "{b}") + "$-1\r\n".Length;
        Assert.Equal(200, http.Get("/GET/{b}").Status);
        var own = Measure(front, "INCR", "{c}") + Measure(front, "INCR", "{c}");
        shards.Front(2).Expect("HOTKEYS STOP", "+OK");
        front.Expect("SET {b} late", "+OK");

        var result = At(shards.Front(1, protocol: 3));
        Assert.Equal([("{a}", plain), ("{c}", own), ("{b}", overHttp)], result.ByBytes);
        Assert.Equal((false, "[[:0, :16383]]"), (result.IsActive, result.Map.Field("selected-slots")!.ToString()));
        Assert.Null(result.Map.Field("missing-members"));
        Assert.Equal([("{a}", plain)], At(shards.Data(2)).ByBytes);

        front.Expect("HOTKEYS RESET", "+OK");
        Assert.True(shards.Data(0).Call("HOTKEYS", "GET").IsNull);
    }

    [Fact]
    public void TheResultNamesAShardThatItLacks()
    {
        using var shards = new ShardSet(2, static _ => ["--leader-wait", "2000"]);
        var front = shards.Front(0);
        front.Until("MGET a b", "[nil, nil]");

        // A START at a data port covers its own shard.
        shards.Data(1).Expect("HOTKEYS START METRICS 1 NET", "+OK");
        Assert.EndsWith("has no counts of this recording", At(front).Missing.Single(), StringComparison.Ordinal);
        front.Expect("HOTKEYS STOP; HOTKEYS START METRICS 1 NET", "+OK +OK");

        shards.Nodes[1].Kill9();
        var bytes = Measure(front, "SET", "b", 1);
        front.Expect("HOTKEYS STOP", "+OK");
        var result = At(front);
        Assert.Equal([("b", bytes)], result.ByBytes);
        Assert.Matches("^shard [0-9a-f]{16} does not answer", result.Missing.Single());

        // The other commands for all shards name it too.
        front.ExpectMatch("SLOWLOG RESET", "^-UNKNOWN the change may have missed these shards: [0-9a-f]{16}");
        front.ExpectMatch("CLIENT PAUSE 1 WRITE", "^-UNKNOWN shard [0-9a-f]{16} does not answer");
    }
}
