using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Commands that the session of the client's own connection answers. The front then brings its own state and the other sessions in line.</summary>
internal sealed class NodeCalls(FrontParts front) : IDisposable
{
    private CancellationTokenRegistration _shardsChanged;
    private ReplyMode _replyMode;

    /// <summary>CLIENT CACHING, until the next command takes it; empty for none.</summary>
    public byte[] NextCaching { get; set; } = [];

    /// <summary>CLIENT REPLY SKIP speaks of the next command only, which begins now.</summary>
    /// <returns>True: its reply is dropped.</returns>
    public bool BeginCommand()
    {
        var isMuted = _replyMode != ReplyMode.On;
        if (_replyMode == ReplyMode.SkipNext)
        {
            _replyMode = ReplyMode.On;
        }

        return isMuted;
    }

    public async ValueTask RunAsync(PendingCommand command)
    {
        switch (command.Spec.Name)
        {
            case "CLIENT|REPLY":
                SetReplies(command.Args[2]);
                break;
            case "CLIENT|TRACKING":
                await TrackAsync(command);
                break;
            case "CLIENT|CACHING":
                await NoteCachingAsync(command);
                break;
            case "CLIENT|KILL" or "CLIENT|UNBLOCK" when front.Session.Info.IsAtBalancerPort:
                await ClientsById.ChangeAsync(front, command);
                break;
            case "MONITOR":
                await MonitorAsync(command);
                break;
            case "RESET":
                Reset();
                await front.ForwardAsync(new Request { IsWrite = true }, command.Raw);
                break;
            default:
                await front.ForwardAsync(new Request { IsWrite = true }, command.Raw);
                break;
        }
    }

    /// <summary>INFO.</summary>
    public async ValueTask ReportAsync(PendingCommand command)
    {
        var sections = InfoReport.WantedSections(command.Args);
        if (front.Session.Info.IsAtBalancerPort && Names(isInDefault: true))
        {
            _ = await front.Channels.TryWaitAsync(front.Fronts.Counts.RefreshAsync(isExact: Names(isInDefault: false)), front.Routes.All);
        }

        await front.ForwardAsync(new Request(), command.Raw);

        bool Names(bool isInDefault) => InfoReport.IsWanted("Keyspace", isInDefault, sections) || InfoReport.IsWanted("Namespaces", isInDefault, sections);
    }

    public void Dispose() => _shardsChanged.Dispose();

    private void Reset()
    {
        Dispose();
        _replyMode = ReplyMode.On;
        front.Output.IsMuted = false;
        front.Messages.IsMonitor = false;
        front.Channels.CloseAll(static _ => true);
    }

    /// <summary>The front drops the replies, because it must count those of each session.</summary>
    private void SetReplies(ReadOnlySpan<byte> mode)
    {
        if (Ascii.EqualsIgnoreCase(mode, "ON"u8))
        {
            _replyMode = ReplyMode.On;
            front.Output.Message("+OK\r\n"u8);
        }
        else if (Ascii.EqualsIgnoreCase(mode, "OFF"u8) || Ascii.EqualsIgnoreCase(mode, "SKIP"u8))
        {
            _replyMode = _replyMode == ReplyMode.Off || Ascii.EqualsIgnoreCase(mode, "OFF"u8) ? ReplyMode.Off : ReplyMode.SkipNext;
        }
        else
        {
            var reply = front.Output.BeginOwn();
            reply.Error(RespError.Syntax);
            front.Output.Reply(reply.Written);
        }
    }

    /// <summary>A shard learns of it with the client's first command there. With BCAST, all must know it before the reply.</summary>
    private async ValueTask TrackAsync(PendingCommand command)
    {
        var before = front.Session.Info.Tracking?.Options?.Prefixes ?? [];
        var reply = await front.AskAsync(new Request { IsWrite = true }, command.Raw);
        if (reply[0] == '+')
        {
            var options = front.Session.Info.Tracking?.Options;
            byte[][] added = [.. options?.Prefixes.ExceptBy(before.Select(Convert.ToHexString), Convert.ToHexString, StringComparer.Ordinal) ?? []];
            Dispose();
            if (options is null || !options.Has(TrackingModes.Broadcast) || added.Length > 0)
            {
                front.Channels.FollowTracking(options is null ? null : options with { Prefixes = added });
            }

            if (options?.Has(TrackingModes.Broadcast) == true)
            {
                await ReachAllShardsAsync();
            }
        }

        front.Output.Reply(reply);
    }

    private async ValueTask ReachAllShardsAsync()
    {
        var layout = front.Routes.CheckLayout();
        _shardsChanged = layout.ShardsChanged.UnsafeRegister(static session => ((Session)session!).Connection.Dismiss("it would miss the keys of a new shard"), front.Session);
        using var pipeline = new Pipeline();
        Array.ForEach(layout.All, shard => pipeline.AddFor(shard, ChannelWords.ResumeCommand));
        await front.Exchange.RunAsync(pipeline);
        for (var i = 0; i < pipeline.Count; i++)
        {
            if (pipeline[i].Fate != Fate.Answered || pipeline.ReplyOf(i).Span[0] != '+')
            {
                // Some shards track for the client already, so only a new connection is in a known state.
                var silence = FrontErrors.Unreachable(front.Routes.NameOf(layout.All[i]), problem: null);
                front.Output.Reply(pipeline[i].Fate == Fate.Answered ? pipeline.ReplyOf(i).Span : front.ErrorOf(silence));
                await front.Output.FlushAsync();
                throw new FrontClosedException("a shard whose keys it would cache does not answer");
            }
        }
    }

    /// <summary>The own session checks it. It must not keep it, because the next command may go elsewhere.</summary>
    private async ValueTask NoteCachingAsync(PendingCommand command)
    {
        var reply = await front.AskAsync(new Request { IsWrite = true }, command.Raw);
        if (reply[0] == '+')
        {
            front.Session.Info.Tracking!.IsCaching = null;
            NextCaching = command.Raw;
        }

        front.Output.Reply(reply);
    }

    /// <summary>A session of its own sends the lines, which look like replies. They show the commands of this node's shard.</summary>
    private async ValueTask MonitorAsync(PendingCommand command)
    {
        if (front.Messages.IsMonitor)
        {
            front.Output.Reply("+OK\r\n"u8);
            return;
        }

        var channel = (await front.Channels.OpenAsync(ShardRoutes.Own, Purpose.Monitor))!;
        channel.Send(command.Raw);
        channel.Flush();
        if (await front.Channels.NextAsync(channel, Cut.Whole) == Arrival.Closed)
        {
            throw new FrontClosedException("its session has ended");
        }

        var isOn = channel.Current[0] == '+';
        front.Output.Reply(channel.Current);
        channel.Take();
        channel.IsMonitoring = isOn;
        channel.IsVital = isOn;
        front.Messages.IsMonitor = isOn;
    }
}
