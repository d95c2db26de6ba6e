using System.Text;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>The data directory of a single node, with values in which a test flips a bit while the node is stopped.</summary>
internal sealed class RottenData : IDisposable
{
    /// <summary>Stands in each value that rots.</summary>
    public const string Mark = "rots-here";

    public const int Fields = 300;

    private readonly TempDirectory _directory = new("rotten");

    public string Data => _directory.Sub("data");

    public string DataFile => Path.Combine(Data, "lmdb", "data.mdb");

    public string Sub(string name) => _directory.Sub(name);

    public void Dispose() => _directory.Dispose();

    public NodeProcess Start(params string[] arguments) => NodeProcess.Start(Data, ["--compression", "false", "--databases", "32", .. arguments]);

    /// <summary>Stores a string, a hash in its head, a hash with items, a list and a string in chunks, all with the <see cref="Mark"/>. Sound keys stand between them.</summary>
    /// <param name="first">Commands that run before.</param>
    public void Fill(params string[] first)
    {
        using var node = Start();
        using var client = node.Connect();
        string[] commands =
        [
            .. first,
            $"SET k:string {Mark}",
            $"HSET k:head f {Mark}",
            "HSET k:items " + string.Join(' ', Enumerable.Range(0, Fields).Select(static i => $"f{i:d3} {(i == 150 ? Mark : "v")}")),
            $"RPUSH k:list {Mark}",
            $"SETRANGE k:long 0 {new string('x', 3_000_000)}",
            $"SETRANGE k:long 2900000 {Mark}",
            "MSET a 1 k:head2 1 k:items2 1 k:list2 1 k:long2 1 k:string2 1 z 1",
            "SET ttl 1 EX 100000",
        ];
        foreach (var command in commands)
        {
            Assert.DoesNotMatch("^-", client.Ask(command));
        }

        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    /// <summary>Flips a bit in each copy of a text.</summary>
    public void Rot(string text = Mark)
    {
        var data = File.ReadAllBytes(DataFile);
        var from = Encoding.ASCII.GetBytes(text);
        Assert.True(data.AsSpan().IndexOf(from) >= 0);
        for (var at = data.AsSpan().IndexOf(from); at >= 0; at = data.AsSpan().IndexOf(from))
        {
            data[at + from.Length - 1] ^= 1;
        }

        File.WriteAllBytes(DataFile, data);
    }

    /// <summary>Flips a bit in a name in the index of expiry. There LMDB's node has the length, and then the time and the table, before the name.</summary>
    public void RotExpiryOf(string key)
    {
        const int PrefixBytes = 7;
        var data = File.ReadAllBytes(DataFile);
        var name = Encoding.ASCII.GetBytes(key);
        for (var at = 0; data.AsSpan(at).IndexOf(name) is >= 0 and var found; at += found + 1)
        {
            if (BitConverter.ToUInt16(data, at + found - PrefixBytes - sizeof(ushort)) == PrefixBytes + name.Length)
            {
                data[at + found] ^= 1;
            }
        }

        File.WriteAllBytes(DataFile, data);
    }

    /// <summary>Flips a bit in the revision of a key. LMDB's node has the length of the key before its name.</summary>
    public void RotValueOf(string key)
    {
        var data = File.ReadAllBytes(DataFile);
        byte[] node = [(byte)key.Length, 0, .. Encoding.ASCII.GetBytes(key)];
        for (var at = 0; data.AsSpan(at).IndexOf(node) is >= 0 and var found; at += found + 1)
        {
            data[at + found + node.Length + 2] ^= 1;
        }

        File.WriteAllBytes(DataFile, data);
    }
}

internal static class CommandLines
{
    /// <summary>Runs a command whose words have no spaces.</summary>
    public static string Ask(this RespClient client, string line) => client.Text([.. line.Split(' ').Select(static word => (RespArgument)word)]);
}
