using System.Buffers.Binary;
using System.Net.Sockets;
using System.Numerics;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Random logins, rules of users and handshakes of nodes: nobody gets in, and the node serves on without more memory.</summary>
public sealed class HostileLoginTests : IDisposable
{
    private const string Password = "long enough";
    private const int RoundsUntilWarm = 10;
    private const int HelloBytes = 64;
    private const int ChallengeBytes = 64;
    private const int VerdictBytes = 40;

    // The first bytes of each connection between nodes.
    private static readonly byte[] PeerMagic = [0xAB, .. "KVPEER"u8, 0xBB];

    private static readonly string[] Rules =
    [
        "on", "off", "reset", "nopass", "resetpass", ">a", "<a", "#", "!", "~*", "~a*", "%R~b", "%W~", "%RW~[", "&*", "&c[", "+@all", "-@all", "+get", "-config|set", "+select|1",
        "allkeys", "(", ")", "(~x +get)", "(~x", "+@read)", "clearselectors", "resetkeys", "resetchannels", "\0", "", "~\xff",
    ];

    private static readonly string[] Words =
        ["AUTH", "HELLO", "2", "3", "-1", "default", "nobody", "", "\0", "SETNAME", "x", "RESET", "PING", "QUIT", "MULTI", "EXEC", "long", "LONG ENOUGH", "ACL", "WHOAMI"];

    private readonly TempDirectory _directory = new("logins");

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Soak", "Parsers")]
    public void NobodyGuessesAWayIn() => Seeds.Run(nameof(NobodyGuessesAWayIn), random =>
    {
        using var node = NodeProcess.Start(_directory.Sub("data"), "--cluster-secret", "a secret that nobody here knows");
        using var admin = node.Connect(TimeSpan.FromMinutes(1));
        Assert.Equal("+OK", admin.Text("SET", "secret", "treasure"));
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "requirepass", Password));
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        var warmBytes = 0L;
        var round = 0;
        for (; round < 4 * RoundsUntilWarm || DateTime.UtcNow < end; round++)
        {
            warmBytes = round == RoundsUntilWarm ? node.Process.PrivateMemoryBytes : warmBytes;
            ChangeUsers(admin, random);
            Attack(node, random);
        }

        Console.WriteLine($"{nameof(NobodyGuessesAWayIn)}: {round} rounds");
        Assert.False(node.Process.HasExited, node.ErrorText);
        Assert.InRange(node.Process.PrivateMemoryBytes - warmBytes, long.MinValue, 128 << 20);
        using var friend = node.Connect(TimeSpan.FromMinutes(1));
        Assert.Equal("+OK", friend.Text("AUTH", Password));
        Assert.Equal("\"treasure\"", friend.Text("GET", "secret"));
    });

    /// <summary>Each change is taken or refused, and all users can be shown after it.</summary>
    private static void ChangeUsers(RespClient admin, Random random)
    {
        for (var i = 0; i < 30; i++)
        {
            var name = $"u{random.Next(100)}";
            RespArgument[] rules = [.. Enumerable.Range(0, random.Next(10)).Select(_ => (RespArgument)Rule(random))];
            var reply = admin.Call(["ACL", "SETUSER", name, .. rules]).ToString();
            Assert.True(reply == "+OK" || reply.StartsWith("-ERR", StringComparison.Ordinal), reply);
            if (random.Next(4) == 0)
            {
                _ = admin.Call("ACL", "DELUSER", name).Integer;
            }
        }

        Assert.Equal(admin.Call("ACL", "USERS").Count, admin.Call("ACL", "LIST").Count);
    }

    private static byte[] Rule(Random random)
    {
        var rule = Encoding.Latin1.GetBytes(Rules[random.Next(Rules.Length)]);
        return random.Next(20) == 0 ? [.. rule, .. Enumerable.Repeat((byte)'a', random.Next(70_000))]
            : random.Next(3) == 0 ? Mutation.Of(random, rule)
            : rule;
    }

    /// <summary>Many connections at once, as a wrong password takes its time.</summary>
    private static void Attack(NodeProcess node, Random random)
    {
        var clients = new List<(RespClient Client, bool IsPeer, byte[] Sent)>();
        for (var i = 0; i < 20; i++)
        {
            var isPeer = random.Next(2) == 0;
            var bytes = isPeer ? Handshake(random) : Login(random);
            var client = node.Connect(TimeSpan.FromMinutes(1));
            clients.Add((client, isPeer, bytes));
            try
            {
                client.SendRaw(bytes);
                client.Flush();
                client.Socket.Shutdown(SocketShutdown.Send);
            }
            catch (Exception failure) when (failure is IOException or SocketException)
            {
                // The node has closed the connection already.
            }
        }

        foreach (var (client, isPeer, sent) in clients)
        {
            using (client)
            {
                var answer = client.ReadToEnd();
                Assert.DoesNotContain("treasure", Encoding.Latin1.GetString(answer), StringComparison.Ordinal);
                Assert.False(
                    isPeer && sent.AsSpan().StartsWith(PeerMagic) && answer.Length >= ChallengeBytes + VerdictBytes && answer[ChallengeBytes] == 0,
                    $"the node lets a stranger in after {Convert.ToHexString(sent)}");
            }
        }
    }

    /// <summary>Some commands of a stranger, and a question that only a friend gets answered.</summary>
    private static byte[] Login(Random random)
    {
        var text = new StringBuilder();
        for (var i = random.Next(1, 5); i > 0; i--)
        {
            Append([random.Next(2) == 0 ? "AUTH" : "HELLO", .. Enumerable.Range(0, random.Next(6)).Select(_ => Words[random.Next(Words.Length)])]);
        }

        Append("GET", "secret");
        var bytes = Encoding.Latin1.GetBytes(text.ToString());
        return random.Next(2) == 0 ? bytes : Mutation.Of(random, bytes);

        void Append(params string[] words)
        {
            _ = text.Append('*').Append(words.Length).Append("\r\n");
            foreach (var word in words)
            {
                _ = text.Append('$').Append(word.Length).Append("\r\n").Append(word).Append("\r\n");
            }
        }
    }

    /// <summary>A sound hello of an unknown node with any proof behind it, or a damaged one. Some have the right checksum all the same.</summary>
    private static byte[] Handshake(Random random)
    {
        var hello = new byte[HelloBytes + random.Next(30) + sizeof(uint)];
        random.NextBytes(hello);
        PeerMagic.CopyTo(hello, 0);
        BinaryPrimitives.WriteUInt16LittleEndian(hello.AsSpan(8), 1);
        BinaryPrimitives.WriteUInt16LittleEndian(hello.AsSpan(10), 1);
        BinaryPrimitives.WriteUInt16LittleEndian(hello.AsSpan(12), (ushort)hello.Length);
        hello[14] = (byte)random.Next(5);
        if (random.Next(2) == 0)
        {
            // The node that was called for, and the caller's cluster: whoever is there.
            hello.AsSpan(16, sizeof(ulong)).Clear();
            hello.AsSpan(40, sizeof(ulong)).Clear();
        }

        if (random.Next(3) == 0)
        {
            hello = [.. PeerMagic, .. Mutation.Of(random, hello[PeerMagic.Length..])];
        }

        if (hello.Length > sizeof(uint) && random.Next(4) > 0)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(hello.AsSpan(^sizeof(uint)..), Checksum(hello.AsSpan(..^sizeof(uint))));
        }

        // Zeros are the proof of a node that knows no secret.
        var proof = new byte[random.Next(2) == 0 ? 32 : random.Next(200)];
        if (random.Next(2) == 0)
        {
            random.NextBytes(proof);
        }

        return [.. hello, .. proof];
    }

    private static uint Checksum(ReadOnlySpan<byte> bytes)
    {
        var sum = uint.MaxValue;
        foreach (var one in bytes)
        {
            sum = BitOperations.Crc32C(sum, one);
        }

        return ~sum;
    }
}
