using System.Diagnostics;
using KvNode.Protocol.Resp;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>Sends one of the <see cref="ChannelCommands"/> to a shard in the node's own name, on a channel of its own. Any thread.</summary>
internal sealed class ShardCalls(Fronts fronts)
{
    private const string Address = "balancer:0";

    /// <returns>Null: the shard has not answered in time, or with an error.</returns>
    public async Task<byte[]?> AskAsync(ulong shard, byte[] command, TimeSpan? timeout = null)
    {
        var began = Stopwatch.GetTimestamp();
        var alarm = new Alarm(SocketLoop.At(0));
        var time = timeout ?? fronts.Patience;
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
            var reply = arrival == Arrival.Reply && channel.Current[0] != '-' ? channel.Current.ToArray() : null;
            channel.Close();
            if (arrival != Arrival.Closed || shard == ShardRoutes.Own)
            {
                return reply;
            }

            // Each of these commands may run twice.
            await Task.Delay(FrontLimits.CallPauseMilliseconds);
        }

        return null;

        bool IsOver() => Stopwatch.GetElapsedTime(began) >= time;
    }

    /// <inheritdoc cref="AskAsync"/>
    public Task<byte[]?[]> AskEachAsync(IEnumerable<ulong> shards, byte[] command, TimeSpan? timeout = null) =>
        Task.WhenAll(shards.Select(shard => AskAsync(shard, command, timeout)));

    /// <summary>Reads the reply of FRONT.STATE.</summary>
    public static Dictionary<string, string> ItemsIn(byte[] reply) => KeySplit.ElementsOf(reply)
        .Select(static element => ReplyReader.TextOf(element.Span)).Chunk(2)
        .ToDictionary(static item => item[0], static item => item[1], StringComparer.Ordinal);
}
