using System.Runtime.CompilerServices;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>The channels of one client, and each wait of its front. While the front waits, it sends the replies so far and passes messages on.</summary>
internal sealed class ClientChannels(Fronts fronts, Session session, ShardChannel own, Alarm alarm, FrontOutput output, MessageOutlet messages) : IDisposable
{
    private static readonly TimeSpan ProbeTime = TimeSpan.FromMilliseconds(FrontLimits.ProbeMilliseconds);

    // It is replaced and never changed, because other threads measure it.
    private volatile ShardChannel[] _all = [own];

    // As the other sessions have them.
    private ClientLogin? _login;
    private int _protocol;

    // Null for most clients, who neither subscribe nor cache.
    private LostChannels? _lost;

    private WaitRules _waits = new(ReceivedMsOf(session));

    public SocketLoop Loop => alarm.Loop;

    /// <summary>Null: no blocked command is in flight.</summary>
    public BlockedWait? Blocked { get; set; }

    /// <summary>The client's last bytes have ended within a command, so its pipeline goes on.</summary>
    public bool HasPartialCommand { get; set; }

    public LostChannels Lost => _lost ??= new LostChannels(session, this, messages);

    public ShardFailures Failures => field ??= new ShardFailures(fronts, session, own, this, output, alarm);

    public ref WaitRules Waits => ref _waits;

    /// <summary>The client has closed after a long wait. A dismissed client still waits for its replies.</summary>
    public bool HasClientGivenUp => Waits.HasStalled(Environment.TickCount64)
        && ((session.Info.Ended.IsCancellationRequested && !session.Connection.IsDismissed) || session.Connection.Socket?.HasPeerEndedByNow() == true);

    /// <summary>Any thread; about.</summary>
    public long HeldBytes => _all.Sum(static channel => channel.End.HeldBytes);

    /// <summary>The time at which the kernel got the client's last bytes. It costs a system call.</summary>
    public static long ReceivedMsOf(Session session) => Environment.TickCount64 - (long)(session.Connection.Socket?.SinceLastBytes.TotalMilliseconds ?? 0);

    /// <summary>The channel for the next command.</summary>
    /// <returns>Null: <see cref="OpenAsync"/> must make one.</returns>
    public ShardChannel? Find(ulong shard, Purpose purpose = Purpose.Commands)
    {
        foreach (var channel in _all)
        {
            if (channel.Shard == shard && channel.Purpose == purpose)
            {
                var isUsable = channel == own || channel.IsVital || !(channel.End.IsClosed || (channel.End.IsRetired && !channel.IsWatching));
                return isUsable ? channel : null;
            }
        }

        return null;
    }

    /// <summary>Finds or opens a channel. No reply may be due on an earlier one to that shard.</summary>
    /// <param name="triesOnce">One failed call is enough.</param>
    /// <returns>Null: no member answers, and <see cref="ShardFailures.Unreachable"/> says so.</returns>
    public async ValueTask<ShardChannel?> OpenAsync(ulong shard, Purpose purpose = Purpose.Commands, bool triesOnce = false)
    {
        if (Find(shard, purpose) is { } open)
        {
            return open;
        }

        CloseAll(earlier => earlier.Shard == shard && earlier.Purpose == purpose);
        var channel = new ShardChannel(shard, purpose, alarm);
        var beganMs = Environment.TickCount64;
        while (!fronts.TryOpen(channel, alarm.Loop, session.Connection.Socket, session.Info.RemoteAddress, session.Info.LocalAddress))
        {
            if (fronts.Outages.IsDown(shard) || Environment.TickCount64 - beganMs > fronts.PatienceMs + FrontLimits.ProbeMilliseconds)
            {
                return null;
            }

            var attempt = fronts.Links.ConnectAsync(shard, alarm.Loop);
            if (!await TryWaitAsync(attempt.WaitAsync(ProbeTime), shard))
            {
                return null;
            }

            if (!attempt.IsCompleted || await attempt is not null)
            {
                fronts.Outages.Suspect(shard, Environment.TickCount64 - beganMs);
                if (triesOnce)
                {
                    return null;
                }
            }

            if (Find(shard, purpose) is { } resumed)
            {
                // The wait has replaced a lost channel.
                return resumed;
            }
        }

        _all = [.. _all, channel];
        Introduce(channel);
        return channel;
    }

    public void Close(ShardChannel channel)
    {
        _all = Array.FindAll(_all, other => other != channel);
        channel.Close();
    }

    public void CloseAll(Func<ShardChannel, bool> isMeant) => Array.ForEach(Array.FindAll(_all, channel => channel != own && isMeant(channel)), Close);

    /// <summary>The caller has no command in flight, and has given the client all earlier replies.</summary>
    /// <param name="isIdle">All received commands have their replies. Otherwise the rest of the pipeline runs, if the dismissal allows that.</param>
    /// <exception cref="FrontClosedException">The client is dismissed.</exception>
    public void EndIfDismissed(bool isIdle = false)
    {
        fronts.Departure.DismissIfClosed(session);
        if (session.Connection.IsOverdue || (session.Connection.IsDismissed && isIdle && !HasPartialCommand))
        {
            throw new FrontClosedException("it was dismissed");
        }
    }

    /// <summary>Sends the commands that were added to any channel.</summary>
    public void Flush()
    {
        // The own session runs within its call, so the others come first.
        for (var i = _all.Length - 1; i >= 0; i--)
        {
            _all[i].Flush();
        }
    }

    /// <summary>Gives the other sessions the client's login and protocol, if these have changed. No reply may be due.</summary>
    public void FollowLogin()
    {
        if (ReferenceEquals(_login, session.Connection.Login) && _protocol == session.Info.Protocol)
        {
            return;
        }

        var hasOtherUser = _login?.User != session.Connection.Login.User;
        _login = session.Connection.Login;
        _protocol = session.Info.Protocol;
        if ((hasOtherUser && Array.Exists(_all, static channel => channel.IsMonitoring)) || (!session.Client.IsLoggedIn && Array.Exists(_all, static channel => channel.IsVital)))
        {
            throw new FrontClosedException("it listens, and has lost its login");
        }

        CloseAll(static channel => !channel.IsVital && !channel.IsWatching);
        foreach (var channel in _all.Where(channel => channel != own && !channel.IsMonitoring))
        {
            channel.SendSetup(LoginFor(channel));
            channel.Flush();
        }
    }

    /// <summary>Gives a session the client's database before its next command. A SELECT runs alone, so no reply is due after it.</summary>
    public void FollowDatabase(ShardChannel channel)
    {
        var database = session.Info.Database;
        if (channel.Database != database && channel != own)
        {
            channel.Database = database;
            channel.SendSetup(ChannelWords.Encode(ChannelWords.Select, ChannelWords.Of((ulong)database)));
        }
    }

    /// <summary>Gives the sessions at the other shards a CLIENT TRACKING that the own one has accepted.</summary>
    public void FollowTracking(TrackingOptions? added)
    {
        foreach (var channel in _all.Where(channel => channel != own && channel.Purpose == Purpose.Commands))
        {
            channel.IsVital = added is not null;
            channel.SendSetup(TrackingWords.Encode(added));
            channel.Flush();
        }
    }

    /// <summary>Waits for the next reply, or for a piece of it.</summary>
    /// <returns>Neither <see cref="Arrival.Nothing"/> nor <see cref="Arrival.Message"/>.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Arrival> NextAsync(ShardChannel channel, Cut cut)
    {
        while (true)
        {
            var arrival = channel.Peek(cut);
            if (arrival == Arrival.Message)
            {
                if (Blocked?.TryTakeFixed(channel.Current) != true)
                {
                    messages.Pass(channel, channel.Current);
                }

                channel.Take();
                continue;
            }

            if (arrival == Arrival.Closed)
            {
                NoteClosed(channel);
            }

            if (Blocked is not null && session.Connection.IsDismissed && arrival == Arrival.Reply && !channel.IsWithinReply && BlockedReplies.IsNothing(channel.Current))
            {
                // The dismissal has ended the wait, and many workers would end by a timeout that they have not set.
                throw new FrontClosedException("it was dismissed");
            }

            if (arrival != Arrival.Nothing)
            {
                return arrival;
            }

            if (Failures.GivesUp(channel.Shard))
            {
                channel.Close();
                return Arrival.Closed;
            }

            Blocked?.Look(channel, alarm);
            if (session.Info.Ended.IsCancellationRequested && (!session.Connection.IsDismissed || Blocked is not null))
            {
                channel.NoteClientEnded();
            }

            await PauseAsync(awaited: channel);
        }
    }

    /// <summary>Waits for a task that needs these shards.</summary>
    /// <returns>False: the front <see cref="ShardFailures.GivesUp"/> before its end.</returns>
    public async ValueTask<bool> TryWaitAsync(Task task, params ulong[] shards)
    {
        alarm.SetAfter(task);
        while (!task.IsCompleted && !Failures.GivesUp(shards))
        {
            await PauseAsync(awaited: null);
        }

        return task.IsCompleted;
    }

    /// <summary>Pauses before a request's next attempt.</summary>
    /// <returns>False: its time is over.</returns>
    public async ValueTask<bool> TryRepeatAsync()
    {
        var pauseMs = Waits.Repeat(Environment.TickCount64, fronts.PatienceMs, isBlocked: Blocked is not null);
        if (pauseMs > 0)
        {
            await WaitAsync(Task.Delay(pauseMs.Value));
        }

        return pauseMs is not null;
    }

    /// <summary>Waits for the task's end, and leaves its outcome to the caller.</summary>
    public async ValueTask WaitAsync(Task task)
    {
        alarm.SetAfter(task);
        while (!task.IsCompleted)
        {
            await PauseAsync(awaited: null);
        }
    }

    public async ValueTask<T> WaitAsync<T>(Task<T> task)
    {
        await WaitAsync((Task)task);
        return await task;
    }

    /// <summary>Sends what the client can have now, and waits until anything happens.</summary>
    /// <param name="awaited">The caller looks at this channel itself.</param>
    /// <param name="isIdle">The front waits for its client.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask PauseAsync(ShardChannel? awaited, bool isIdle = false)
    {
        var hasMore = PassMessages(awaited, isIdle);
        if (_lost is { IsEmpty: false, IsPaused: false } && !output.IsWithinReply && !session.Connection.IsDismissed)
        {
            // Its waits may take the alarm that was meant for the caller, who therefore looks again.
            await _lost.ResumeOrDismissAsync();
            return;
        }

        if (output.HasUnflushed)
        {
            await output.FlushAsync();
        }

        if (isIdle)
        {
            EndIfDismissed(isIdle: true);
        }

        if (session.Connection.Output.Closed || (session.Connection.Gone.IsCancellationRequested && Blocked is not null && awaited != own))
        {
            throw new FrontClosedException("it was cut off");
        }

        if (!hasMore)
        {
            session.Connection.Channel!.IsServedElsewhere = !isIdle || messages.IsListening;
            await alarm.WaitAsync();
        }
    }

    public void Dispose() => Array.ForEach(_all, static channel => channel.Close());

    /// <returns>True: the output is full, and there may be more.</returns>
    public bool PassMessages(ShardChannel? awaited, bool isIdle)
    {
        var hasMore = false;
        foreach (var channel in _all)
        {
            if (channel != awaited && !output.IsWithinReply && (channel.IsVital || (channel == own && (isIdle || session.Client.IsTracking))))
            {
                hasMore |= PassMessagesOf(channel, isIdle);
            }
        }

        return hasMore;
    }

    private bool PassMessagesOf(ShardChannel channel, bool isIdle)
    {
        Arrival arrival;
        while ((arrival = channel.Peek(Cut.Pieces)) == Arrival.Message)
        {
            messages.Pass(channel, channel.Current);
            channel.Take();
            if (output.IsFull)
            {
                return true;
            }
        }

        if (arrival == Arrival.Closed && channel.IsVital && Lost.TryAdd(channel))
        {
            return false;
        }

        // A shard ends a subscription of its own accord when the channel's slot has left.
        var isLost = arrival == Arrival.Closed ? isIdle || channel != own : arrival == Arrival.Reply && isIdle;
        if (isLost || channel.SetupError is not null)
        {
            session.Connection.Dismiss("a session that it listens to has ended");
        }

        return false;
    }

    /// <summary>The front has waited for a reply on this channel, which has closed.</summary>
    /// <exception cref="FrontClosedException">The client cannot get that reply, nor an error in its place.</exception>
    private void NoteClosed(ShardChannel channel)
    {
        if ((channel == own && !Failures.IsOwnSessionLost) || output.IsWithinReply)
        {
            throw new FrontClosedException("its session has ended");
        }

        if (!channel.IsVital || Lost.TryAdd(channel))
        {
            return;
        }

        if (channel.Purpose != Purpose.Commands)
        {
            throw new FrontClosedException("a session that it listens to has ended");
        }

        // Other shards may have writes of the same run.
        channel.IsVital = false;
        session.Connection.Dismiss("a session that knows its cached keys has ended");
    }

    private void Introduce(ShardChannel channel)
    {
        channel.SendSetup(LoginFor(channel));
        if (channel.Purpose == Purpose.Commands && session.Info.Tracking?.Options is { } tracking)
        {
            channel.IsVital = true;
            channel.SendSetup(TrackingWords.Encode(tracking));
            if (tracking.Has(TrackingModes.Broadcast) && Lost.Has(channel.Shard, Purpose.Commands))
            {
                // Since the loss, the client may have cached keys that it has read on other connections.
                channel.SendSetup(ChannelWords.Encode(ChannelWords.Invalidate));
            }
        }
    }

    private byte[] LoginFor(ShardChannel channel)
    {
        var login = session.Connection.Login;
        var protocol = channel.Purpose == Purpose.Messages ? 3 : session.Info.Protocol;
        return ChannelWords.Encode(
            ChannelWords.Login,
            ChannelWords.Of(login.User.Name),
            ChannelWords.Of(login.PasswordHash ?? ""),
            login.IsConfirmed ? ClientLogin.PasswordsOf(login.User.Rights) : [],
            ChannelWords.Of((ulong)protocol));
    }
}

/// <summary>CLIENT TRACKING for a session at another shard. It sends its invalidations to the front, which knows the REDIRECT.</summary>
internal static class TrackingWords
{
    /// <param name="options">Null: OFF.</param>
    public static byte[] Encode(TrackingOptions? options)
    {
        List<byte[]> words = [ChannelWords.Of("CLIENT"), ChannelWords.Of("TRACKING"), ChannelWords.Of(options is null ? "OFF" : "ON")];
        (TrackingModes Mode, string Word)[] modes =
            [(TrackingModes.Broadcast, "BCAST"), (TrackingModes.OptIn, "OPTIN"), (TrackingModes.OptOut, "OPTOUT"), (TrackingModes.NoLoop, "NOLOOP")];
        words.AddRange(modes.Where(mode => options?.Has(mode.Mode) == true).Select(static mode => ChannelWords.Of(mode.Word)));
        foreach (var prefix in options?.Prefixes.Where(static prefix => prefix.Length > 0) ?? [])
        {
            words.AddRange(ChannelWords.Of("PREFIX"), prefix);
        }

        return CommandArgs.Encode([.. words]);
    }
}
