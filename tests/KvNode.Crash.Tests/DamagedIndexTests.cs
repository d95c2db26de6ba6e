using System.Text;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A single node mends a wrong bit in the index of expiry, whatever it does to its page.</summary>
public sealed class DamagedIndexTests : IDisposable
{
    private const int Keys = 500;

    // LMDB's node has two lengths and its flags, and the index's key has a time and a table before the name.
    private const int NodeBytes = 8;
    private const int PrefixBytes = 7;

    private readonly RottenData _data = new();

    public void Dispose() => _data.Dispose();

    /// <param name="at">From the start of the record's node.</param>
    /// <param name="isLarge">The start of a large store reads no leaves, so the running node finds the damage.</param>
    [Theory]
    [InlineData(1, false)]
    [InlineData(NodeBytes, false)]
    [InlineData(NodeBytes - 1, true)]
    [InlineData(NodeBytes + 2, true)]
    public void TheNodeServesAndEndsSound(int at, bool isLarge)
    {
        using (var sound = _data.Start())
        using (var writer = sound.Connect())
        {
            _ = writer.Text("EVAL", $"for i = 1, {Keys} do redis.call('SET', 'key' .. (1000 + i), i, 'EX', 50000 + i) end", 0);
            _ = isLarge ? writer.Text("SET", "large", new string('x', 33 << 20)) : null;
            Assert.Equal(ExitCodes.Success, sound.Terminate());
        }

        Flip("key1400", at);
        using var node = _data.Start("--maxmemory", "1gb");
        using var client = node.Connect();
        Waiting.Until(() => IsServing(client) && node.ErrorText.Contains("The node mends that by itself", StringComparison.Ordinal), "nobody finds it", pauseMs: 200);
        Assert.Equal(":1", client.Ask("PERSIST key1400"));
        Waiting.Until(() => IsServing(client) && CompactionTests.Info(client, "store_health") == "ok", "the index stays wrong", pauseMs: 1500);
        Assert.Equal($":{Keys + (isLarge ? 1 : 0)}", client.Ask("DBSIZE"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
        _ = Tool.RunOk(Repository.NodeBinary, ["check", _data.Data]);
    }

    /// <summary>It also asks for a pass of the scrub.</summary>
    private static bool IsServing(RespClient client)
    {
        Assert.Equal("\"400\"", client.Ask("GET key1400"));
        Assert.Contains("redis_version", client.Ask("INFO"), StringComparison.Ordinal);
        return CompactionTests.Info(client, "scrub_in_progress") == "1" || client.Ask("RAFT SCRUB 100") == "+OK";
    }

    private void Flip(string key, int offset)
    {
        var data = File.ReadAllBytes(_data.DataFile);
        var name = Encoding.ASCII.GetBytes(key);
        for (var at = 0; data.AsSpan(at).IndexOf(name) is >= 0 and var found; at += found + 1)
        {
            var start = at + found - PrefixBytes;
            if (BitConverter.ToUInt16(data, start - sizeof(ushort)) == PrefixBytes + name.Length)
            {
                data[start - NodeBytes + offset] ^= 0x10;
            }
        }

        File.WriteAllBytes(_data.DataFile, data);
    }
}
