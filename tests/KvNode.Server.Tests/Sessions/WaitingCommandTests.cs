using System.Net;
using System.Net.Sockets;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.Strings;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Server.Hosting;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A real node whose table has some commands more. <c>TAKE key</c> waits until the key is there, returns its value and
/// deletes it.</summary>
public sealed class WaitingCommandTests : IAsyncLifetime
{
    private readonly PortNode _node;
    private readonly TaskCompletionSource _cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _walkEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _searchEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ManualResetEventSlim _hasPushed = new();
    private readonly ManualResetEventSlim _mayGoOn = new();
    private Listener? _listener;

    public WaitingCommandTests()
    {
        _node = new PortNode(new CommandTable([.. Features.All().Select(static feature => feature with { Commands = [] }), Feature.Of(
            StringCommands.Table,
            StringSetCommands.Table,
            KeyCommands.Table,
            ConnectionCommands.Table,
            BlockingListCommands.Table,
            [
                new AsyncCommand("TAKE", 2, KeySpec.None, CommandFlags.None, "generic", "Takes a key when it is there.", TakeAsync)
                {
                    Syntax = "name",
                },
                new AsyncCommand("LAST", 2, KeySpec.None, CommandFlags.None, "generic", "Reads a key when the client sends nothing more.", ReadLastAsync)
                {
                    Syntax = "name",
                },
                new AsyncCommand("WALK", 1, KeySpec.None, CommandFlags.None, "generic", "Works without end.", cx => WalkAsync(_walkEnded, () =>
                {
                    cx.Gone.ThrowIfCancellationRequested();
                    return default;
                })),
                new ChunkedCommand("SEARCH", 1, KeySpec.None, CommandFlags.None, "generic", "Finds nothing.", cx => WalkAsync(_searchEnded, cx.PauseAsync)),
                new ChunkedCommand("FEED", 1, KeySpec.None, CommandFlags.None, "generic", "Sends a part, and the rest when the others are over.", FeedAsync),
                new WriteCommand("GIVE", 3, KeySpec.At(1), CommandFlags.None, "list", "Adds an element, and takes long after that.", Give)
                {
                    Syntax = "key element",
                    KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
                    Cost = new() { AppliesSlowly = true },
                },
            ])]));
    }

    public async ValueTask InitializeAsync()
    {
        var services = await _node.StartAsync(clientsMax: 10, NullLogger.Instance);
        _listener = await Listener.StartAsync(
            new ListenAddress("127.0.0.1", 0), new RespConnection(services, _node.Clients, NullLogger.Instance), _node.Clients, 10, tls: null);
    }

    public async ValueTask DisposeAsync()
    {
        await _listener!.StopAsync();
        await _node.DisposeAsync();
        _hasPushed.Dispose();
        _mayGoOn.Dispose();
    }

    [Fact]
    public void ACommandWaitsReadsAndWritesWhileTheNextOnesOfItsConnectionWait()
    {
        using var taker = Connect();
        using var giver = Connect();
        taker.Send("TAKE", "job");
        taker.Send("PING");
        taker.Flush();
        Assert.Equal("+OK", giver.Text("SET", "other", "1"));
        Assert.Equal(0, taker.Socket.Available);
        Assert.Equal("+OK", giver.Text("SET", "job", "7"));
        Assert.Equal("\"7\"", taker.Read().ToString());
        Assert.Equal("+PONG", taker.Read().ToString());
        Assert.Equal("nil", giver.Text("GET", "job"));
    }

    [Fact]
    public async Task ClosingTheConnectionEndsTheWait()
    {
        using (var taker = Connect())
        {
            taker.Send("TAKE", "never");
            taker.Flush();
            Assert.True(SpinWait.SpinUntil(() => _node.Clients.Infos.Any(static info => info.Commands > 0), TimeSpan.FromSeconds(60)));
        }

        await _cancelled.Task.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
    }

    [Fact]
    public void AClientThatSendsNothingMoreGetsAllItsReplies()
    {
        using var client = Connect();
        client.Send("SET", "a", "1");
        client.Send("LAST", "a");
        client.Send("PING");
        client.Flush();
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("+OK", client.Read().ToString());
        Assert.Equal("\"1\"", client.Read().ToString());
        Assert.Equal("+PONG", client.Read().ToString());
    }

    /// <summary>A client that has gone looks like one that sends nothing more. That one still gets what it has begun to take.</summary>
    [Fact]
    public async Task NothingWorksLongForAClientThatHasGone()
    {
        using var taker = Connect();
        taker.Send("FEED");
        taker.Flush();
        taker.Socket.Shutdown(SocketShutdown.Send);
        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Infos.Any(static info => info.Ended.IsCancellationRequested), TimeSpan.FromSeconds(60)));
        foreach (var command in (string[])["WALK", "SEARCH"])
        {
            using var client = Connect();
            client.Send(command);
            client.Flush();
        }

        await Task.WhenAll(_walkEnded.Task, _searchEnded.Task).WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
        Assert.Equal("[:1, :2]", taker.Read().ToString());
    }

    /// <summary>Its key was written before it came, and nobody can see that before the entry ends.</summary>
    [Fact]
    public void AClientThatComesWhileAnEntryIsAppliedGetsWhatTheEntryHasWritten()
    {
        using var other = Connect();
        using var taker = Connect();
        using var giver = Connect();
        Block(other, "never", clients: 1);
        giver.Send("GIVE", "jobs", "7");
        giver.Flush();
        Assert.True(_hasPushed.Wait(TimeSpan.FromSeconds(60)));
        Block(taker, "jobs", clients: 2);
        _mayGoOn.Set();
        Assert.Equal("[\"jobs\", \"7\"]", taker.Read().ToString());
    }

    /// <summary>Only such commands take the lock of the waiting clients.</summary>
    [Fact]
    public void AWaitingMoveConcernsOnlyCommandsThatSeeItsKeys()
    {
        var moves = new WaitingMoves();
        var (source, target) = (new WaitedKey(0, "\0source"u8.ToArray()), new WaitedKey(0, "\0target"u8.ToArray()));
        var waiter = new Waiter(null!, null!, [], firstKey: 1, keys: 1) { TargetKey = target };
        var queue = new WaitQueue(new WaitQueueName(source, ListType.Tag, Group: null), BlockingListCommands.Table[0].Wait!, []);
        waiter.Places.Add((queue, queue.Waiters.AddLast(waiter)));
        moves.Add(waiter);
        string[] commands = ["GET other", "SET target v", "LLEN source", "EXISTS other target", "DBSIZE"];
        Assert.Equal(commands[2..], commands.Where(Concerns));
        moves.Remove(source);
        Assert.Equal(commands[3..], commands.Where(Concerns));

        bool Concerns(string line)
        {
            var args = CommandReader.Parse(CommandArgs.Encode([.. line.Split(' ').Select(Wire.Bytes)]));
            return CommandTable.Default.TryFindRow(args, out var row) && moves.MayConcern(row, args);
        }
    }

    /// <summary>It came while the commands of others were on their way to the log.</summary>
    [Fact]
    public async Task AWaitThatEndsAtOnceStillTakesWhatIsThere()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal(":1\r\n:1\r\n", client.Ask("RPUSH a 1\r\nRPUSH b 2\r\n"u8.ToArray()));
        var waiting = node.Services.Waiting;
        var (first, second, third) = (OpenWaiter(waiting, "a"), OpenWaiter(waiting, "b"), OpenWaiter(waiting, "none"));
        var adding = new Thread(() => waiting.Add(first, database: 0));
        node.Services.Proposer.Lane().BeginTurn();
        try
        {
            adding.Start();
            Assert.True(SpinWait.SpinUntil(() => first.RunsFor is not null, TimeSpan.FromSeconds(60)));
            foreach (var late in (Waiter[])[second, third])
            {
                waiting.Add(late, database: 0);
                waiting.End(late, "*-1\r\n"u8.ToArray());
            }
        }
        finally
        {
            node.Services.Proposer.Lane().EndTurn();
        }

        adding.Join();
        var replies = await Task.WhenAll(first.Reply, second.Reply, third.Reply).WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
        Assert.Equal(["*2\r\n$1\r\na\r\n$1\r\n1\r\n", "*2\r\n$1\r\nb\r\n$1\r\n2\r\n", "*-1\r\n"], replies.Select(static reply => Wire.Text(reply)));
    }

    /// <summary>Errors and PING are answered while writes before them are still on their way.</summary>
    [Fact]
    public void RepliesOfAllKindsKeepTheOrderOfTheCommands()
    {
        const int Rounds = 2000;
        using var client = Connect();
        for (var i = 0; i < Rounds; i++)
        {
            client.Send("SET", "a", $"{i}");
            client.Send("ECHO", $"e{i}");
            client.Send("SET", "a");
            client.Send("GET", "a");
            client.Send("DEL", "b", "a");
            client.Send("CLIENT", "GETNAME");
        }

        client.Flush();
        for (var i = 0; i < Rounds; i++)
        {
            Assert.Equal("+OK", client.Read().ToString());
            Assert.Equal($"\"e{i}\"", client.Read().ToString());
            Assert.Equal("-ERR wrong number of arguments for 'set' command", client.Read().ToString());
            Assert.Equal($"\"{i}\"", client.Read().ToString());
            Assert.Equal(":1", client.Read().ToString());
            Assert.StartsWith("-ERR unknown command 'CLIENT'", client.Read().ToString(), StringComparison.Ordinal);
        }
    }

    private static Waiter OpenWaiter(WaitingClients waiting, string key)
    {
        Assert.True(CommandTable.Default.TryFind("BLPOP"u8, out var spec));
        var waiter = new Waiter(spec, spec.Wait!, [Wire.Bytes("BLPOP"), Wire.Bytes(key), Wire.Bytes("0")], firstKey: 1, keys: 1);
        waiter.Sink = new WaiterReplies(waiting, waiter);
        return waiter;
    }

    private RespClient Connect() => new(IPEndPoint.Parse(_listener!.Address), TimeSpan.FromSeconds(60));

    /// <param name="clients">So many wait then.</param>
    private void Block(RespClient client, string key, int clients)
    {
        client.Send("BLPOP", key, "0");
        client.Flush();
        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Infos.Count(static info => info.Wait is not null) == clients, TimeSpan.FromSeconds(60)));
    }

    private void Give(ref WriteContext cx)
    {
        using (var list = cx.List(cx.Args[1]))
        {
            list.Push(cx.Args[2], isFront: false);
        }

        _hasPushed.Set();
        _ = _mayGoOn.Wait(TimeSpan.FromSeconds(60));
        cx.Reply.Ok();
    }

    private static async ValueTask ReadLastAsync(AsyncContext cx)
    {
        using (var wait = cx.BeginWait())
        {
            await Task.Delay(Timeout.Infinite, wait.Ended).ContinueWith(static _ => { }, TaskScheduler.Default);
        }

        cx.Reply.Raw(await cx.RunAsync("GET"u8.ToArray(), cx.Args[1]));
    }

    private async ValueTask TakeAsync(AsyncContext cx)
    {
        using var wait = cx.BeginWait();
        try
        {
            byte[] value;
            while ((value = await cx.RunAsync("GET"u8.ToArray(), cx.Args[1])).AsSpan().StartsWith("$-1"u8))
            {
                await Task.Delay(5, wait.Ended);
            }

            _ = await cx.RunAsync("DEL"u8.ToArray(), cx.Args[1]);
            cx.Reply.Raw(value);
        }
        catch (OperationCanceledException)
        {
            _cancelled.SetResult();
            throw;
        }
    }

    private static async ValueTask WalkAsync(TaskCompletionSource ended, Func<ValueTask> look)
    {
        try
        {
            while (true)
            {
                await Task.Delay(5);
                await look();
            }
        }
        finally
        {
            ended.SetResult();
        }
    }

    private async ValueTask FeedAsync(ChunkedContext cx)
    {
        cx.Reply.ArrayHeader(2);
        cx.Reply.Integer(1);
        await cx.DrainAsync();
        await Task.WhenAll(_walkEnded.Task, _searchEnded.Task);
        await cx.PauseAsync();
        cx.Reply.Integer(2);
    }
}
