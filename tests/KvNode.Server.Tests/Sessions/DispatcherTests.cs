using System.Buffers;
using System.IO.Pipelines;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using KvNode.Storage;
using KvNode.Storage.Tests;
using Xunit;

namespace KvNode.Server.Tests;

/// <remarks>It runs alone, because its counts of allocations depend on pools that all tests share.</remarks>
[Collection(nameof(WholeProcess))]
public sealed class DispatcherTests
{
    private const int Commands = 1000;

    // A pass may allocate for its view or its batch. The smallest object has 24 bytes.
    private const int BytesMax = 12 * Commands;

    [Theory]
    [InlineData("GET k", true)]
    [InlineData("GET k", false)]
    [InlineData("SET k v", true)]
    [InlineData("HSET h f v", true)]
    [InlineData("GET k", true, true)]
    [InlineData("SET k v", true, true)]
    public async Task APlainCommandAllocatesNothing(string command, bool readsLocally, bool isShard = false)
    {
        using var node = new LoneNode(readsLocally, isShard ? MakeShard : null);
        var info = new ClientInfo { Id = 1, RemoteAddress = "c", LocalAddress = "s", FileDescriptor = -1, ConnectedAtMs = 0, Stats = node.Services.Stats };
        using var session = new Session(node.Services, new ClientConnection(node.Services, new Nowhere(), info, Assert.Fail, CancellationToken.None));
        var raw = CommandArgs.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        byte[] pipeline = [.. Enumerable.Repeat(raw, Commands).SelectMany(static bytes => bytes)];
        _ = await RunRoundAsync();
        Assert.InRange(await RunRoundAsync(), 0, BytesMax);
        Assert.Equal(0, node.Services.Stats.Errors.Total);

        // A batch keeps its buffers. So each round fills exactly one batch, and the next round begins when that batch is back in its pool.
        async Task<long> RunRoundAsync()
        {
            node.HoldBatches();
            var bytes = BytesAllocatedBy(session, new ReadOnlySequence<byte>(pipeline));
            node.ResumeBatches();
            await session.Connection.WhenDrainedAsync();
            _ = node.Worked;
            return bytes;
        }
    }

    private static void MakeShard(Store store)
    {
        SlotNode.TableWith(SlotState.Foreign).Save(store.BeginBatch());
        store.Publish(1, 1, 0);
    }

    private static long BytesAllocatedBy(Session session, ReadOnlySequence<byte> received)
    {
        var before = Testing.Allocations.OfThread;
        for (var turn = Turn.Yield; turn != Turn.NeedMore;)
        {
            Assert.True(turn == Turn.Yield);
            session.Connection.BeginTurn();
            var pass = new Pass(session, ref received);
            turn = Dispatcher.Run(ref pass);
            pass.End();
        }

        return Testing.Allocations.OfThread - before;
    }

    private sealed class Nowhere : IDuplexPipe
    {
        public PipeReader Input { get; } = PipeReader.Create(Stream.Null);

        public PipeWriter Output { get; } = PipeWriter.Create(Stream.Null);
    }
}
