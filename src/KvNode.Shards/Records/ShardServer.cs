using System.Text;
using System.Threading.Channels;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft.Transport;

namespace KvNode.Shards.Records;

/// <summary>The called end of <see cref="ShardConnection"/>s.</summary>
/// <remarks>ON THE WIRE. Any member answers these, and only a leader runs the <see cref="ShardCommand"/>s:
/// <code>
/// HELLO caller called    the ids of both shards, 0 for none. OK says that this node leads the called one.
/// FLAGS                  the reason why this node cannot be a member of a shard; empty for none
/// ADDRESS                this node's advertised address
/// REFUSALS               from a member: this node's part of CLUSTER REFUSALS
/// COPY                   the caller has found that it is in a copy. This node logs its address.
/// FRONT caller called    as the only command. After OK the connection is a link between two fronts: see FrontCall.
/// </code></remarks>
internal sealed class ShardServer(IFeatureHost host, IEnumerable<ShardCommand> commands)
{
    public const string Hello = "HELLO";
    public const string Flags = "FLAGS";
    public const string OwnAddress = "ADDRESS";
    public const string Refusals = "REFUSALS";
    public const string CopyFound = "COPY";

    /// <summary>The code of an error that has the leader's address.</summary>
    public const string OtherLeader = "LEADER";

    public const string CallerForgotten = "FORGOTTEN";
    public const string ForgottenError = $"{CallerForgotten} the other shards have forgotten it";

    /// <summary>This cluster has left the others, or has aborted its MEET. That counts only if the caller's record names this cluster.</summary>
    public const string CalledGone = "GONE";

    public const string OnHold = "a restored copy of a shard, and on hold until it gets CLUSTER TAKEOVER or CLUSTER DETACH";

    private const int ReadBytes = 32 * 1024;

    private static readonly RespLimits Limits = new() { ValueBytesMax = ShardLimits.ShardCommandBytesMax, CommandBytesMax = ShardLimits.ShardCommandBytesMax };

    private readonly Dictionary<string, ShardCommand> _commands = commands.Concat(host.State.Features.OfType<IShardService>().SelectMany(static service => service.LinkCommands))
        .ToDictionary(static command => command.Name, StringComparer.Ordinal);

    /// <summary>Hears of each caller that expects a certain shard at this address. Any thread.</summary>
    public Action<PeerIdentity>? Expected { get; set; }

    /// <summary>Ends when all its commands have ended, so that none outlives the store.</summary>
    public async Task ServeAsync(PeerChannel channel, PeerIdentity peer, CancellationToken stopping)
    {
        using var gone = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        await using var stream = new ChannelStream(channel);
        var replies = Channel.CreateBounded<Task<byte[]>>(ShardLimits.ShardCommandsInFlightMax);
        var sending = SendAsync(stream, replies.Reader, gone);
        try
        {
            using var reader = new CommandReader(Limits);
            var (buffer, shard) = (new byte[ReadBytes], 0UL);
            while (await stream.ReadAsync(buffer, gone.Token) is > 0 and var count)
            {
                foreach (var words in Parse(reader, buffer.AsSpan(0, count)))
                {
                    if (FrontCall.IsCall(words))
                    {
                        await FrontCall.AnswerAsync(host, channel, peer, words, gone.Token);
                        return;
                    }

                    var reply = Encoding.ASCII.GetString(words[0]) switch
                    {
                        Hello when words.Length == 3 => GreetAsync(peer, shard = ShardWords.NumberOf(words[1]), ShardWords.NumberOf(words[2])),
                        Flags => Task.FromResult(CommandArgs.Encode([ShardWords.Of(host.ShardRefusal ?? "")])),
                        OwnAddress => Task.FromResult(CommandArgs.Encode([ShardWords.Of(host.Setting("advertise") ?? "")])),
                        Refusals when peer.ClusterId == host.ClusterId => Task.FromResult(AnswerRefusals()),
                        CopyFound => NoteCopy(peer),
                        _ => RunAsync(words, shard, peer.ClusterId, gone.Token),
                    };
                    await replies.Writer.WriteAsync(reply, CancellationToken.None);
                }
            }
        }
        finally
        {
            replies.Writer.Complete();
            await gone.CancelAsync();
            await sending;
        }
    }

    /// <param name="shard">The caller's shard.</param>
    /// <param name="cluster">The caller's cluster, which the handshake has proven.</param>
    /// <returns>The reply, which may be an error.</returns>
    public async Task<byte[]> RunAsync(byte[][] words, ulong shard, ulong cluster, CancellationToken gone)
    {
        try
        {
            var name = Encoding.ASCII.GetString(words[0]);
            if (!_commands.TryGetValue(name, out var command) || (command.Arity < 0 ? words.Length < -command.Arity : words.Length != command.Arity))
            {
                throw new IOException($"this node has no command {name} of {words.Length} words for shards");
            }

            return Refusal(command.Caller, shard, cluster) is { } refusal ? throw new ShardErrorException(refusal) : await command.Run(new ShardRequest(words, shard, host, gone));
        }
        catch (IOException e)
        {
            return ShardWords.ErrorOf(e);
        }
    }

    private static List<byte[][]> Parse(CommandReader reader, ReadOnlySpan<byte> input)
    {
        var commands = new List<byte[][]>();
        while (reader.TryRead(input, out var taken, out var args) is var status && status != ReadStatus.NeedMore)
        {
            commands.Add(status == ReadStatus.Command ? args.CopyFrom(0) : throw new IOException(Encoding.ASCII.GetString(reader.Error)));
            input = input[taken..];
        }

        return commands;
    }

    /// <summary>After the connection's end it still waits for each command.</summary>
    private static async Task SendAsync(Stream stream, ChannelReader<Task<byte[]>> replies, CancellationTokenSource gone)
    {
        List<Exception> defects = [];
        await foreach (var reply in replies.ReadAllAsync(CancellationToken.None))
        {
            try
            {
                await stream.WriteAsync(await reply, gone.Token);
            }
            catch (Exception e)
            {
                defects.AddRange(e is IOException or OperationCanceledException ? [] : [e]);
                await gone.CancelAsync();
            }
        }

        if (defects.Count > 0)
        {
            throw new AggregateException(defects);
        }
    }

    private async Task<byte[]> GreetAsync(PeerIdentity peer, ulong caller, ulong called)
    {
        (called == 0 ? null : Expected)?.Invoke(peer);

        // Only a leader that is certainly current can say that its cluster is not the called shard.
        var isCurrent = host.IsLeader && called != 0 && called != host.State.Shards.Own?.Id && await host.ReadBarrierAsync();
        var map = host.State.Shards;
        var isCalled = called == 0 || called == map.Own?.Id;
        var refusal = isCalled && map.IsForgotten(caller) ? ForgottenError
            : !host.IsLeader ? host.LeaderAddress is { } leader ? $"{OtherLeader} {leader}" : "TRYAGAIN its cluster has no leader"
            : isCalled ? null
            : $"{(isCurrent && called != map.Intent?.Token && !map.Replaced.Contains(called) ? CalledGone : "TRYAGAIN")} the cluster there is not that shard";
        return refusal is null ? ShardWords.Ok : ShardWords.ErrorOf(new ShardErrorException(refusal));
    }

    private byte[] AnswerRefusals() =>
        host.ForecastWords is { } words ? CommandArgs.Encode(Array.ConvertAll(words, ShardWords.Of)) : ShardWords.ErrorOf(new IOException("this node counts nothing"));

    private Task<byte[]> NoteCopy(PeerIdentity peer)
    {
        ShardLog.CopyReported(host.Logger, peer.Address);
        return Task.FromResult(ShardWords.Ok);
    }

    private string? Refusal(ShardCaller allowed, ulong shard, ulong cluster) => allowed switch
    {
        _ when !host.IsLeader => "TRYAGAIN the leader has changed",
        ShardCaller.OwnMember when cluster != host.ClusterId => "ERR the caller is no member of this cluster",
        not ShardCaller.OwnMember when host.State.Shards.HeldBy is not null => $"ERR it is {OnHold}",
        not ShardCaller.OwnMember when host.State.CopyCheck is { IsCopy: true } && ShardConnection.HoldOf(host) is { } reason => $"ERR {reason}",
        ShardCaller.OtherShard when host.State.Shards.Find(shard)?.Cluster != cluster => $"TRYAGAIN it does not know this cluster as shard {ShardRecord.NameOf(shard)}",
        _ => null,
    };
}
