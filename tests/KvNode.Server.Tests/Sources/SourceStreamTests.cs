using System.Net;
using System.Net.Sockets;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Sync;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The batches that the writes of a source become, and the place of each.</summary>
public sealed class SourceStreamTests
{
    private const int Start = 1000;

    [Fact]
    public void EachPlaceIsTheEndOfTheCommandsBeforeItAndTransactionsStayWhole() =>
        Seeds.Run(nameof(EachPlaceIsTheEndOfTheCommandsBeforeItAndTransactionsStayWhole), random =>
        {
            // Behind each unit: its place, the commands so far, and the database.
            var units = new Dictionary<long, (int Commands, int Database)>();
            var stream = new MemoryStream();
            var (commands, database) = (0, 0);
            for (var unit = 0; unit < 300; unit++)
            {
                switch (random.Next(5))
                {
                    case 0:
                        database = random.Next(16);
                        Write(stream, "SELECT", $"{database}");
                        break;
                    case 1:
                        stream.Write("\n"u8);
                        Write(stream, "ping");
                        break;
                    case 2:
                        Write(stream, "MULTI");
                        for (var writes = random.Next(1, 10); writes > 0; writes--)
                        {
                            Write(stream, "INCR", $"{commands++}");
                        }

                        Write(stream, "EXEC");
                        break;
                    default:
                        Write(stream, "INCR", $"{commands++}");
                        break;
                }

                units[stream.Length] = (commands, database);
            }

            using var source = new Source();
            var sending = new Thread(() =>
            {
                for (var rest = stream.ToArray().AsSpan(); !rest.IsEmpty;)
                {
                    var count = Math.Min(random.Next(1, 200), rest.Length);
                    source.Send(rest[..count]);
                    rest = rest[count..];
                }
            });
            sending.Start();

            var target = new Notes(goal: Start + stream.Length);
            using var reader = new SourceStream(source.Line, Start, 0, target, static () => 0);
            reader.Run();
            sending.Join();
            Assert.Equal(commands, target.Commands);
            Assert.All(target.Places, place => Assert.Equal(units.GetValueOrDefault(place.Offset - Start), (place.Commands, place.Database)));
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void SpreadKeysEndOnlyAReaderThatFollowsSlots(bool followsSlots)
    {
        var stream = new MemoryStream();
        stream.Write((SlotNote.Of(null) with { HasAnchor = true }).Encode());
        Write(stream, "INCR", "0");
        using var source = new Source();
        source.Send(stream.ToArray());

        var target = new Notes(goal: Start + stream.Length);
        using var reader = new SourceStream(source.Line, Start, 0, target, static () => 0) { SlotsChanged = followsSlots ? static _ => { } : null };
        Assert.Equal(followsSlots ? SlotNote.SpreadRefusal : null, Record.Exception(reader.Run)?.Message);
        Assert.Equal(followsSlots ? 0 : 1, target.Commands);
    }

    [Fact]
    public void APlaceIsReadAsItWasWritten()
    {
        var place = new SyncCheckpoint("c0ffee", "189fcbe9a0d17320c924a194b441ed8895f8ef80", 123456789012, 7);
        Assert.Equal(place, SyncCheckpoint.Parse(place.ToString()));
        Assert.Equal(SyncCheckpoint.Start(0) with { FullSyncId = "a" }, SyncCheckpoint.Read("a - 0 0"));
        Assert.All(["", "a - 5 0", "a b c d", "a b 1"], static text => Assert.Null(SyncCheckpoint.Parse(text)));
    }

    [Fact]
    public void ACommandThatWasRefusedIsTakenOutOfItsBatch()
    {
        using var batch = new SyncBatch();
        foreach (var key in (string[])["a", "b", "c"])
        {
            var command = batch.Begin(3);
            command.ArrayHeader(2);
            command.Bulk("incr"u8);
            command.Bulk(Encoding.ASCII.GetBytes(key));
        }

        Assert.Equal((4, "INCR"), (batch.Count, batch.NameOf(2)));
        batch.Remove(2);
        Assert.Equal("*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n*2\r\n$4\r\nincr\r\n$1\r\na\r\n*2\r\n$4\r\nincr\r\n$1\r\nc\r\n", Wire.Text(batch.Commands));
        Assert.Equal(3, batch.Count);
    }

    private static void Write(MemoryStream stream, params string[] words)
    {
        using var command = new RespWriter();
        command.ArrayHeader(words.Length);
        foreach (var word in words)
        {
            command.Bulk(Encoding.ASCII.GetBytes(word));
        }

        stream.Write(command.Written);
    }

    /// <summary>A source that has agreed to a partial resync.</summary>
    private sealed class Source : IDisposable
    {
        private readonly TempDirectory _directory = new("stream");
        private readonly Socket _socket;

        public Source()
        {
            using var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            Line = new PsyncConnection(new ServerAddress("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port), _directory.Path);
            _socket = listener.AcceptSocket();
            Send("+CONTINUE\r\n"u8);
            _ = Line.Follow("id", 0);
        }

        /// <summary>The replica's end.</summary>
        public PsyncConnection Line { get; }

        public void Send(ReadOnlySpan<byte> bytes) => _ = _socket.Send(bytes);

        public void Dispose()
        {
            _socket.Dispose();
            Line.Dispose();
            _directory.Dispose();
        }
    }

    /// <summary>Notes the places.</summary>
    private sealed class Notes(long goal) : IStreamTarget
    {
        public List<(long Offset, int Commands, int Database)> Places { get; } = [];

        public int Commands { get; private set; }

        // Wants to store after each command, so only transactions hinder it.
        public bool IsFull => true;

        public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
        {
            Assert.Equal($"{Commands}", Wire.Text(args[1]));
            Commands++;
        }

        public bool Commit(long offset, int database, bool waits)
        {
            if (offset > Start)
            {
                Places.Add((offset, Commands, database));
            }

            return offset < goal;
        }
    }
}
