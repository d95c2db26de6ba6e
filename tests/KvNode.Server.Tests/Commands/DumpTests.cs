using System.Buffers.Binary;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Sets;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>
/// DUMP and RESTORE. The payloads in <c>testdata/dump.jsonl</c> were recorded from redis-server 3.2.11 to 7.4.1; those marked
/// <c>made</c> were written by hand. A string there has one character for each byte.
/// </summary>
public sealed class DumpTests
{
    private const string Wrong = "-ERR Bad data format\r\n";
    private const string WrongFooter = "-ERR DUMP payload version or checksum are wrong\r\n";

    private static readonly JsonNode[] Vectors =
        [.. File.ReadLines(Path.Combine(TestData.Directory(), "dump.jsonl")).Select(static line => JsonNode.Parse(line)!)];

    /// <summary>Types of values that KvNode does not have yet are refused as well.</summary>
    private static bool HasFieldTimes(JsonNode vector) => vector["type"]?.ToString() == "hash+ttl";

    private static bool IsAccepted(JsonNode vector) =>
        vector["kvnode"]!.ToString() == "accept" && vector["type"]!.ToString() is "string" or "hash" or "list" or "set";

    private static bool IsStream(JsonNode vector) => vector["kvnode"]!.ToString() == "accept" && vector["type"]!.ToString() == "stream";

    /// <summary>The members of a long payload are stored without a lookup until a name repeats. The first ones are in a head for a while.</summary>
    [Theory]
    [InlineData(2, "SCARD")]
    [InlineData(4, "HLEN")]
    [InlineData(5, "ZCARD")]
    public void ANameThatRepeatsInALongPayloadIsFound(byte type, string count)
    {
        const int Members = 1000;
        using var runner = new CommandRunner();
        foreach (var last in (int[])[Members, 0, Members - 1])
        {
            using var payload = new RespWriter();
            RdbWriter.WriteType(payload, type);
            RdbWriter.WriteLength(payload, Members + 1);
            foreach (var number in Enumerable.Range(0, Members).Append(last))
            {
                RdbWriter.WriteString(payload, Wire.Bytes($"member{number}"));
                if (count == "HLEN")
                {
                    RdbWriter.WriteString(payload, "value"u8);
                }
                else if (count == "ZCARD")
                {
                    payload.Raw(BitConverter.GetBytes(1.5));
                }
            }

            RdbPayload.Close(payload);
            Assert.Equal(last == Members ? "+OK\r\n" : Wrong, Restore(runner, payload.Written.ToArray()));
            Assert.Equal($":{Members + 1}\r\n", runner.Run($"{count} k"));
        }
    }

    [Fact]
    public void EveryRecordedStreamIsRead()
    {
        using var runner = new CommandRunner();
        foreach (var vector in Vectors.Where(IsStream))
        {
            var value = vector["value"]!;
            Assert.Equal("+OK\r\n", Restore(runner, Convert.FromHexString(vector["payload"]!.ToString())));
            Assert.Equal(value["entries"]!.ToJsonString(), Wire.ToJson(runner.Run("XRANGE k - +")).ToJsonString());
            var info = Wire.ToJson(runner.Run("XINFO STREAM k FULL")).AsArray();
            foreach (var (name, recorded) in ((string, string)[])[("last-generated-id", "last"), ("recorded-first-entry-id", "first"), ("max-deleted-entry-id", "max_deleted"), ("entries-added", "added")])
            {
                Assert.Equal(value[recorded]!.ToString(), info[IndexOf(info, name) + 1]!.ToString());
            }

            var groups = info[^1]!.AsArray().Select(static group => group!.AsArray()).ToArray();
            Assert.Equal(value["groups"]!.AsArray().Count, groups.Length);
            foreach (var (recorded, group) in value["groups"]!.AsArray().Zip(groups))
            {
                Assert.Equal(recorded!["name"]!.ToString(), group[1]!.ToString());
                var pending = group[IndexOf(group, "pending") + 1]!.AsArray().Select(static one => $"{one![0]} {one[2]} {one[3]}");
                Assert.Equal(recorded["pending"]!.AsArray().Select(static one => $"{one![0]} {one[1]} {one[2]}"), pending);
            }
        }

        static int IndexOf(JsonArray pairs, string name) => pairs.Select(static word => word?.ToString()).ToList().IndexOf(name);
    }

    [Fact]
    public void EveryRecordedValueIsRead()
    {
        using var runner = new CommandRunner();
        var read = 0;
        foreach (var vector in Vectors.Where(IsAccepted))
        {
            var payload = Convert.FromHexString(vector["payload"]!.ToString());
            Assert.Equal("+OK\r\n", Restore(runner, payload));
            Assert.Equal(Expected(vector), Found(runner, vector["type"]!.ToString()));
            read++;
        }

        Assert.True(read > 100, $"{read} read");
    }

    [Theory]
    [InlineData(ClusterLevel.First)]
    [InlineData(ClusterLevel.Second)]
    public void TimesOfFieldsAreReadFromTheSecondLevelOn(int level)
    {
        using var runner = new CommandRunner { Level = level };
        Assert.Equal(2, Vectors.Count(HasFieldTimes));
        foreach (var vector in Vectors.Where(HasFieldTimes))
        {
            Assert.Equal(level == ClusterLevel.First ? Wrong : "+OK\r\n", Restore(runner, Convert.FromHexString(vector["payload"]!.ToString())));
            foreach (var field in level == ClusterLevel.First ? [] : vector["value"]!.AsArray())
            {
                Assert.Equal($"$2\r\n{field![1]}\r\n", runner.Run($"HGET k {field[0]}"));
                Assert.Equal($"*1\r\n:{((long)field[2]! is not 0 and var time ? time : -1)}\r\n", runner.Run($"HPEXPIRETIME k FIELDS 1 {field[0]}"));
            }
        }
    }

    [Fact]
    public void WhatCannotBeReadIsRefusedAndChangesNothing()
    {
        using var runner = new CommandRunner();
        var refused = 0;
        foreach (var vector in Vectors.Where(static vector => vector["kvnode"]!.ToString() != "accept" && !HasFieldTimes(vector)))
        {
            _ = runner.Run("SET k old");
            var reply = Restore(runner, Convert.FromHexString(vector["payload"]!.ToString()));
            Assert.True(reply is WrongFooter || reply.StartsWith(Wrong.TrimEnd(), StringComparison.Ordinal), $"{vector["how"]}: {reply}");
            Assert.Equal("old", runner.Store.Find("k"));
            refused++;
        }

        Assert.True(refused > 25, $"{refused} refused");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(63)]
    [InlineData(64)]
    [InlineData(16_383)]
    [InlineData(16_384)]
    [InlineData(100_000)]
    public void AStringComesBackAsItWas(int length)
    {
        using var runner = new CommandRunner();
        var text = new string('x', length);
        runner.Store.Put("a", text);
        var payload = Dump(runner, "a");
        Assert.Equal("+OK\r\n", Restore(runner, payload));
        Assert.Equal(text, runner.Store.Find("k"));
        Assert.Equal(payload, Dump(runner, "k"));
    }

    [Fact]
    public void OptionsAreThoseOfRedis()
    {
        using var runner = new CommandRunner();
        runner.Store.Put("a", "1");
        var payload = Wire.Text(Dump(runner, "a"));
        Assert.Equal("$-1\r\n", runner.Run("DUMP nothing"));
        Assert.Equal("-BUSYKEY Target key name already exists.\r\n", Run("a", "0", payload));
        Assert.Equal("+OK\r\n", Run("b", "5000", payload, "IDLETIME", "3"));
        Assert.Equal($":{TestKeyspace.NowMs + 5000}\r\n", runner.Run("PEXPIRETIME b"));
        Assert.Equal("+OK\r\n", Run("b", $"{TestKeyspace.NowMs + 9}", payload, "absttl", "replace", "FREQ", "255"));
        Assert.Equal($":{TestKeyspace.NowMs + 9}\r\n", runner.Run("PEXPIRETIME b"));
        Assert.Equal("+OK\r\n", Run("b", "1", payload, "ABSTTL", "REPLACE"));
        Assert.Equal(":0\r\n", runner.Run("EXISTS b"));
        Assert.Equal("-ERR Invalid TTL value, must be >= 0\r\n", Run("c", "-1", payload));
        Assert.Equal("-ERR value is not an integer or out of range\r\n", Run("c", "x", payload));
        Assert.Equal("-ERR Invalid IDLETIME value, must be >= 0\r\n", Run("c", "0", payload, "IDLETIME", "-1"));
        Assert.Equal("-ERR Invalid FREQ value, must be >= 0 and <= 255\r\n", Run("c", "0", payload, "FREQ", "256"));
        Assert.Equal("-ERR syntax error\r\n", Run("c", "0", payload, "FREQ", "1", "IDLETIME", "1"));
        Assert.Equal("-ERR syntax error\r\n", Run("c", "0", payload, "FREQ"));

        string Run(params string[] words) => runner.Run([Wire.Bytes("RESTORE"), .. words.Select(Wire.Bytes)]);
    }

    /// <summary>Any client can send anything with a right checksum.</summary>
    [Fact]
    [Trait("Soak", "Parsers")]
    public void DamagedPayloadsAreReadToTheirEndOrRefused() => Fuzz.Run(nameof(DamagedPayloadsAreReadToTheirEndOrRefused), random =>
    {
        using var runner = new CommandRunner();
        var values = Vectors.Select(static vector => Convert.FromHexString(vector["payload"]!.ToString())).Where(static bytes => bytes.Length > 11).Select(static bytes => bytes[..^10]);
        Fuzz.Feed(random, [.. values], 20_000, value =>
        {
            byte[] body = [.. value, 6, 0];
            var reply = Restore(runner, [.. body, .. BitConverter.GetBytes(RdbPayload.Checksum(body))]);
            Assert.True(reply is "+OK\r\n" || reply.StartsWith(Wrong.TrimEnd(), StringComparison.Ordinal) || value is [] or [RdbTypes.ValkeyTimedHash, ..], reply);
        });
    });

    /// <summary>Short payloads that stand for much are refused.</summary>
    [Fact]
    public void APayloadThatStandsForTooMuchIsRefused()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        byte[] run = [0xE0, 0xFF, 0x00];
        byte[] packed = [0x00, (byte)'a', .. Enumerable.Repeat(run, 600_000).SelectMany(static bytes => bytes)];
        var textBytes = 1 + (600_000 * 264);
        byte[] body = [0, 0xC3, .. Length(packed.Length), .. Length(textBytes), .. packed, 6, 0];
        byte[] payload = [.. body, .. BitConverter.GetBytes(RdbPayload.Checksum(body))];

        Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "work-budget", "100"));
        Assert.StartsWith(
            "-ERR 'restore' needs more",
            client.Ask(Wire.Encode(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload).Raw),
            StringComparison.Ordinal);

        static byte[] Length(int length) => [0x80, (byte)(length >> 24), (byte)(length >> 16), (byte)(length >> 8), (byte)length];
    }

    /// <summary>A few compressed bytes can stand for millions of them.</summary>
    [Fact]
    public void TheFieldsThatEntriesOfAStreamShareTakeNoMemory()
    {
        const int Fields = 1_000_000;
        using var runner = new CommandRunner();
        using var head = new RespWriter();
        using var payload = new RespWriter();
        foreach (var number in (long[])[0, 0, Fields, .. Enumerable.Repeat(7, Fields), 0])
        {
            ListPackWriter.Write(head, number);
        }

        payload.Raw([RdbTypes.Stream, 1, 16, .. new byte[16]]);
        ListPackWriter.Close(payload, head.Written, default, Fields + 4);
        payload.Raw(new byte[9]);
        runner.Store.Write(db =>
        {
            var before = Allocations.OfThread;
            Assert.True(ValueDump.TryStore(db, "k"u8, payload.Written, expireAtMs: 0, new RdbRules(ClusterLevel.OfThisProgram)));
            Assert.InRange(Allocations.OfThread - before, 0, Fields);
        });
    }

    /// <summary>Another server may hold longer strings, and the store would take them for damage later.</summary>
    [Fact]
    public void AStringIsReadUpToTheLengthThatTheStoreTakes()
    {
        // The memory of its pages is never touched.
        var bytes = GC.AllocateUninitializedArray<byte>(StoreLimits.ValueBytesMax + 6);
        using var scratch = new RdbScratch();
        foreach (var more in (int[])[0, 1])
        {
            bytes[0] = 0x80;
            BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(1), StoreLimits.ValueBytesMax + more);
            Assert.Equal(more == 0, new RdbReader(bytes).TryReadString(scratch, out _));
        }
    }

    /// <summary>Redis holds a list in pieces. Each says how many elements it has.</summary>
    [Theory]
    [InlineData(300, 10_000, 1, "+OK\r\n")]
    [InlineData(3, 5, 1, "+OK\r\n")]
    [InlineData(3, 5, 2, Wrong)]
    public void AListOfLongElementsIsNotTakenForMany(int pieces, int bytes, int elements, string reply)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        using var piece = new RespWriter();
        using var payload = new RespWriter();
        for (var i = 0; i < elements; i++)
        {
            ListPackWriter.Write(piece, new byte[bytes]);
        }

        payload.Raw([18]);
        RdbWriter.WriteLength(payload, pieces);
        for (var i = 0; i < pieces; i++)
        {
            payload.Raw([2]);
            ListPackWriter.Close(payload, piece.Written, default, count: 1);
        }

        RdbPayload.Close(payload);
        Assert.Equal(reply, client.Ask(Wire.Encode(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload.Written.ToArray()).Raw));
    }

    internal static string Restore(CommandRunner runner, byte[] payload) =>
        runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload, Wire.Bytes("REPLACE"));

    private static byte[] Dump(CommandRunner runner, string key)
    {
        var reply = Wire.Bytes(runner.Run(Wire.Bytes("DUMP"), Wire.Bytes(key)));
        return reply[(reply.AsSpan().IndexOf((byte)'\n') + 1)..^2];
    }

    internal static string Expected(JsonNode vector) => vector["type"]!.ToString() switch
    {
        "string" => vector["value"]!.ToString(),
        "list" => string.Join('|', vector["value"]!.AsArray().Select(static element => element!.ToString())),
        "set" => string.Join('|', vector["value"]!.AsArray().Select(static member => member!.ToString()).Order(StringComparer.Ordinal)),
        _ => string.Join('|', vector["value"]!.AsArray().Select(static pair => $"{pair![0]}={pair[1]}").Order(StringComparer.Ordinal)),
    };

    internal static string? Found(CommandRunner runner, string type)
    {
        if (type == "string")
        {
            return runner.Store.Find("k");
        }

        if (type == "set")
        {
            // The members as the store has them.
            using var view = runner.Store.Store.OpenView();
            using var members = view.Set("k"u8).Scan();
            var names = new List<string>();
            while (members.MoveNext())
            {
                names.Add(System.Text.Encoding.Latin1.GetString(members.Name));
            }

            return string.Join('|', names.Order(StringComparer.Ordinal));
        }

        var words = Wire.ToJson(runner.Run(type == "list" ? "LRANGE k 0 -1" : "HGETALL k")).AsArray().Select(static word => word!.ToString());
        return type == "list" ? string.Join('|', words)
            : string.Join('|', words.Chunk(2).Select(static pair => $"{pair[0]}={pair[1]}").Order(StringComparer.Ordinal));
    }
}
