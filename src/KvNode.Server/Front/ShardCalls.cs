using System.Diagnostics;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Admin;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Sends one of the <see cref="ChannelCommands"/> to a shard in the node's own name, on a channel of its own. Any thread.</summary>
internal sealed class ShardCalls(Fronts fronts) : IShardCalls
{
    private const string Address = "balancer:0";

    public IEnumerable<KnownShard> Others => fronts.Routes.Others;

    public TimeSpan Patience => fronts.Patience;

    /// <returns>Null: the shard is down, or has not answered in time, or with an error.</returns>
    public async Task<byte[]?> AskAsync(ulong shard, byte[] command, TimeSpan? timeout = null) =>
        await ExchangeAsync(shard, command, timeout ?? fronts.Patience, isProbe: false) is [not (byte)'-', ..] reply ? reply : null;

    /// <param name="isProbe">It also calls a shard that is down.</param>
    /// <returns>The reply, which may be an error. Null: there is none.</returns>
    public async Task<byte[]?> ExchangeAsync(ulong shard, byte[] command, TimeSpan time, bool isProbe)
    {
        var began = Stopwatch.GetTimestamp();
        var alarm = new Alarm(SocketLoop.At(0));
        using var timer = new Timer(NodeWork.Guard(_ => alarm.Set(mayRunHere: false)), state: null, time, TimeSpan.FromMilliseconds(FrontLimits.CallPauseMilliseconds));
        while (!IsOver())
        {
            var channel = new ShardChannel(shard, Purpose.Commands, alarm);
            if (!fronts.TryOpen(channel, alarm.Loop, socket: null, Address, Address))
            {
                alarm.SetAfter(fronts.Links.ConnectAsync(shard, alarm.Loop));
                await alarm.WaitAsync();
                continue;
            }

            channel.Send(command);
            channel.Flush();
            while (channel.Peek(Cut.Whole) == Arrival.Nothing && !IsOver())
            {
                await alarm.WaitAsync();
            }

            var arrival = channel.Peek(Cut.Whole);
            var reply = arrival == Arrival.Reply ? channel.Current.ToArray() : null;
            channel.Close();
            if (arrival != Arrival.Closed || shard == ShardRoutes.Own)
            {
                return reply;
            }

            // Each of these commands may run twice.
            await Task.Delay(FrontLimits.CallPauseMilliseconds);
        }

        return null;

        bool IsOver() => Stopwatch.GetElapsedTime(began) >= time || (!isProbe && fronts.Outages.IsDown(shard));
    }

    /// <summary>For a client's command, which may also need the node's own shard.</summary>
    /// <inheritdoc cref="AskAsync"/>
    public Task<byte[]?[]> AskEachAsync(IEnumerable<ulong> shards, byte[] command) => Task.WhenAll(shards.Select(shard => AskAsync(shard, command)));

    public Task<ShardReply[]> AskEachAsync(IEnumerable<KnownShard> shards, byte[] command, TimeSpan timeout, bool triesFailed = false) =>
        Task.WhenAll(shards.Select(async shard => new ShardReply(shard, shard.IsFailed && !triesFailed ? null : await AskAsync(shard.Id, command, timeout))));
}
