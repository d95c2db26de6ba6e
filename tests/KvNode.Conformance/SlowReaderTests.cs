using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Clients that take long answers slowly: they cannot make the store's file grow, nor keep others from theirs.</summary>
[Collection<Timing>]
public sealed class SlowReaderTests
{
    private const int MiB = 1 << 20;
    private const int Keys = 500;
    private const int ValueBytes = 100_000;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    [Fact]
    public void SlowReadersAreCutOffBeforeTheStoreIsRewrittenAgainAndAgain()
    {
        using var directory = new TempDirectory("slow");
        using var node = NodeProcess.Start(directory.Sub("data"), "--write-buffer", "1mb", "--wal-segment-size", "1mb");
        using var writer = node.Connect(Patience);
        WriteAll(writer, 0);
        using var stop = new CancellationTokenSource();
        var readers = Enumerable.Range(0, 8).Select(_ => Task.Factory.StartNew(
            () => IsCutOff(node.Port, stop.Token), stop.Token, TaskCreationOptions.LongRunning, TaskScheduler.Default)).ToArray();
        var clock = Stopwatch.StartNew();
        var round = 1;
        while (!readers.All(static reader => reader.IsCompleted) && clock.Elapsed < Patience)
        {
            WriteAll(writer, round++);
        }

        stop.Cancel();
        Assert.All(readers, static reader => Assert.True(reader.Result, "a slow reader keeps its view while the store is rewritten"));
        Assert.Contains(" 3004 Client 127.0.0.1:", node.LogWith("too slow, for writes have replaced"), StringComparison.Ordinal);

        // Pages are used again: ten times the data later the file is as it was.
        var file = new FileInfo(Path.Combine(node.Options.DataDirectory, "lmdb", "data.mdb"));
        var before = file.Length;
        for (var i = 0; i < 10; i++)
        {
            WriteAll(writer, round++);
        }

        file.Refresh();
        Assert.InRange(file.Length, 1, before + (Keys * ValueBytes));

        // One that keeps up gets all of it, though everything is written anew meanwhile.
        using var reader = node.Connect(Patience);
        reader.Send("KEYS", "*", "WITHVALUES");
        reader.Flush();
        WriteAll(writer, round);
        Assert.Equal(2 * Keys, reader.Read().Count);
    }

    [Fact]
    public void ManyClientsGetOneLongStringFromASmallNode()
    {
        using var directory = new TempDirectory("long");
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("data") }.WithMemory(256));
        var value = System.Security.Cryptography.RandomNumberGenerator.GetBytes(15_000_000);
        var clients = Enumerable.Range(0, 32).Select(_ => node.Connect(Patience)).ToList();
        Assert.Equal("+OK", clients[0].Text("SET", "key", value));
        var readers = clients.ConvertAll(client => Task.Factory.StartNew(() => client.Call("GET", "key").Bytes.AsSpan().SequenceEqual(value), TaskCreationOptions.LongRunning));
        Assert.All(readers, static reader => Assert.True(reader.Result));
        clients.ForEach(static client => client.Dispose());
    }

    [Theory]
    [InlineData(2048, 1024)]
    [InlineData(256, 192)]
    public void AThousandSilentReadersDoNotKeepAnswersFromOthers(int memoryMiB, int places)
    {
        const int Count = 1_030;
        if (Posix.RaiseOpenFileLimit() < Count + 500)
        {
            TestSkip.Because("too few open files are allowed here");
        }

        using var directory = new TempDirectory("silent");
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("data") }.WithMemory(memoryMiB));
        using var client = node.Connect(Patience);
        WriteAll(client, 0);
        var silent = new List<Socket>(Count);
        try
        {
            for (var i = 0; i < Count; i++)
            {
                silent.Add(AskAndReadNothing(node.Port));
            }

            // All places are taken, and the last of the silent ones make room for each other.
            _ = node.LogWith($"it is the slowest of {places}");
            Assert.Equal(10, client.Call("KEYS", "k000*").Count);
            Assert.InRange(node.Process.PrivateMemoryBytes / MiB, 0, memoryMiB);
        }
        finally
        {
            silent.ForEach(static socket => socket.Dispose());
        }
    }

    private static void WriteAll(RespClient client, int round)
    {
        var value = new byte[ValueBytes];
        new Random(round).NextBytes(value);
        for (var i = 0; i < Keys; i++)
        {
            client.Send("SET", $"k{i:d4}", value);
            if (i % 20 == 19)
            {
                client.Flush();
                for (var reply = 0; reply < 20; reply++)
                {
                    Assert.Equal("+OK", client.Read().ToString());
                }
            }
        }
    }

    private static Socket AskAndReadNothing(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 16 * 1024 };

        // TCP_MAXSEG as on a real link: with loopback's long segments the kernel takes megabytes for each client.
        socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, 2, BitConverter.GetBytes(1400));
        socket.Connect(new IPEndPoint(IPAddress.Loopback, port));
        _ = socket.Send("KEYS * WITHVALUES\r\n"u8);
        return socket;
    }

    // Some 400 KiB a second: more than the least that a client must take.
    private static bool IsCutOff(int port, CancellationToken stop)
    {
        using var socket = AskAndReadNothing(port);
        var buffer = new byte[40 * 1024];
        while (!stop.WaitHandle.WaitOne(100))
        {
            try
            {
                if (socket.Receive(buffer) == 0)
                {
                    return true;
                }
            }
            catch (SocketException)
            {
                return true;
            }
        }

        return false;
    }
}
