using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Sends one of the <see cref="ChannelCommands"/> to a shard in the node's own name, on a channel of its own. Any thread.</summary>
internal sealed class ShardCalls(Fronts fronts)
{
    private const string Address = "balancer:0";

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

    /// <inheritdoc cref="AskAsync"/>
    public Task<byte[]?[]> AskEachAsync(IEnumerable<ulong> shards, byte[] command, TimeSpan? timeout = null) =>
        Task.WhenAll(shards.Select(shard => AskAsync(shard, command, timeout)));

    /// <inheritdoc cref="FrontStats.AskOtherShards"/>
    public Task<ShardReport[]> AskForReportsAsync(string report, long count)
    {
        var command = ChannelWords.Encode(ChannelWords.Report, ChannelWords.Of(report), ChannelWords.Of((ulong)count));
        return Task.WhenAll(fronts.Routes.Others.Select(async shard =>
        {
            var reply = shard.IsFailed ? null : await ExchangeAsync(shard.Id, command, Limits.ShardReportPatience, isProbe: false);
            var words = reply is [(byte)'*', ..] ? ChannelWords.StringsIn(reply) : null;
            return new ShardReport(fronts.Routes.NameOf(shard.Id), shard.Members.Length, words);
        }));
    }
}
