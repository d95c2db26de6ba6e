using System.Diagnostics;

namespace KvNode.Server.Front;

/// <summary>Takes the subscriptions of a lost channel to another member of its shard, and gives the client the messages that it has missed.</summary>
internal sealed class SubscriptionResume(FrontParts front, SubscribedNames names)
{
    // By kind.
    private static readonly string[] SubscribeCommands = ["SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"];

    /// <exception cref="FrontClosedException">That is not possible.</exception>
    public async ValueTask RunAsync(ShardChannel lost)
    {
        front.Messages.DropHeld(lost);
        var topics = names.On(lost);
        if (topics.Count == 0)
        {
            return;
        }

        // No member keeps keyspace events.
        if (!lost.Progress!.MayResume || topics.Exists(static topic => SubscribedNames.HearsEvents(topic.Kind, topic.Name)))
        {
            throw new FrontClosedException("a session that it listens to has ended");
        }

        var commands = topics.ConvertAll(static topic => ChannelWords.Encode(SubscribeCommands[(int)topic.Kind], topic.Name));
        commands.Add(ChannelWords.Encode(ChannelWords.Missed, ChannelWords.Of(lost.Progress.Position)));
        front.Messages.Hold();
        var began = Stopwatch.GetTimestamp();
        ShardChannel? channel;
        while ((channel = await TryResumeAsync(lost, commands)) is null)
        {
            if (Stopwatch.GetElapsedTime(began) >= front.Fronts.Patience)
            {
                throw new FrontClosedException("a shard that it listens to does not answer");
            }

            await front.Channels.WaitAsync(Task.Delay(FrontLimits.CallPauseMilliseconds));
        }

        channel.IsVital = true;
        names.Replace(lost, channel);
        front.Messages.Release();
    }

    /// <returns>Null: this member cannot serve now.</returns>
    private async ValueTask<ShardChannel?> TryResumeAsync(ShardChannel lost, List<byte[]> commands)
    {
        if (await front.Channels.OpenAsync(lost.Shard, Purpose.Messages) is not { } channel)
        {
            return null;
        }

        channel.Progress = lost.Progress;
        commands.ForEach(command => channel.Send(command));
        channel.Flush();
        for (var i = 0; i < commands.Count; i++)
        {
            if (await front.Channels.NextAsync(channel, Cut.Whole) == Arrival.Closed || channel.Current[0] == '-')
            {
                front.Channels.Close(channel);
                front.Messages.DropHeld(channel);
                return null;
            }

            if (i == commands.Count - 1)
            {
                var missed = channel.Progress!.TakeMissed(channel.Current) ?? throw new FrontClosedException("it has missed messages that its shard does not keep");
                missed.ForEach(push => front.Output.Push(push));
            }

            channel.Take();
        }

        return channel;
    }
}
