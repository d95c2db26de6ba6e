using System.Buffers.Binary;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>Replaces and reads values of 1 MB, which stay through the whole trial. A value begins with its version, from which all its other bytes follow.</summary>
internal sealed class LargeValues(string prefix)
{
    private const int Keys = 6;
    private const int ValueBytes = 1_000_000;

    /// <summary>The archive keeps every write, so the writes of an hour must fit a disk.</summary>
    private const int PauseMillisecondsMax = 1500;

    private readonly int[] _versions = new int[Keys];

    // A write of unknown outcome may arrive at any later time, but only once.
    private readonly HashSet<(int Key, int Version)> _open = [];
    private int _lastVersion;

    public int Writes { get; private set; }

    /// <summary>Its client for one chapter.</summary>
    public IFrontClient ClientOf(FrontLoad load) => new Client(this, load);

    public void WriteAll(RetryingClient client)
    {
        for (var key = 0; key < Keys; key++)
        {
            // NX makes a late copy of a retried write harmless.
            _ = client.Require("SET", NameOf(key), ValueOf(_versions[key] = ++_lastVersion), "NX");
        }
    }

    /// <summary>Compares all keys of a server with the model.</summary>
    public void RequireAll(Func<RespArgument[], RespValue> ask)
    {
        for (var key = 0; key < Keys; key++)
        {
            Require(key, ask(["GET", NameOf(key)]));
        }
    }

    private static byte[] ValueOf(int version)
    {
        var value = new byte[ValueBytes];
        new Random(version).NextBytes(value);
        BinaryPrimitives.WriteInt32LittleEndian(value, version);
        return value;
    }

    private string NameOf(int key) => $"{prefix}{key}";

    private void Require(int key, RespValue reply)
    {
        Assert.True(reply.Bytes?.Length == ValueBytes, $"{NameOf(key)} has {reply.Bytes?.Length} bytes");
        var version = BinaryPrimitives.ReadInt32LittleEndian(reply.Bytes);
        Assert.True(version == _versions[key] || _open.Remove((key, version)), $"{NameOf(key)} has version {version}, and not {_versions[key]}");
        Assert.True(reply.Bytes.AsSpan().SequenceEqual(ValueOf(version)), $"{NameOf(key)} has other bytes than its version {version}");
        _versions[key] = version;
    }

    private void Write(int key, RespClient connection, FrontLoad load)
    {
        var version = ++_lastVersion;
        _ = _open.Add((key, version));
        if (load.HasRun(connection.Call("SET", NameOf(key), ValueOf(version))) is not { } hasRun)
        {
            return;
        }

        _ = _open.Remove((key, version));
        if (hasRun)
        {
            _versions[key] = version;
            Writes++;
        }
    }

    private sealed class Client(LargeValues values, FrontLoad load) : IFrontClient
    {
        public void RunRound(RespClient connection, Random random)
        {
            var key = random.Next(Keys);
            if (random.Next(3) == 0)
            {
                values.Write(key, connection, load);
            }

            var reply = connection.Call("GET", values.NameOf(key));
            if (load.HasRun(reply, isWrite: false) == true)
            {
                values.Require(key, reply);
            }

            Thread.Sleep(random.Next(PauseMillisecondsMax));
        }

        public void Check(RespClient connection) => values.RequireAll(words => load.ReadAtEnd(connection, words));

        public override string ToString() => $"the writer of large values: {values.Writes} writes";
    }
}
