using System.Buffers;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>A client has at most one channel of each purpose to a shard.</summary>
internal enum Purpose
{
    /// <summary>Commands and their replies, and the invalidations of a client that caches.</summary>
    Commands,

    /// <summary>Subscriptions. The session speaks RESP3, so that no message can pass for a reply.</summary>
    Messages,

    /// <summary>KEYS. The front closes the channel when it does not need the rest of a long list.</summary>
    Listings,

    /// <summary>MONITOR, at the own node.</summary>
    Monitor,
}

/// <summary>The next thing in a <see cref="ShardChannel"/>.</summary>
internal enum Arrival
{
    Nothing,

    /// <summary>A whole reply, or the last piece of one.</summary>
    Reply,

    /// <summary>A piece of a long reply, and not its last.</summary>
    Piece,

    /// <summary>A value that answers no command.</summary>
    Message,

    Closed,
}

/// <summary>The part of a reply that the front wants next.</summary>
internal enum Cut
{
    Whole,

    /// <summary>A long reply comes in pieces.</summary>
    Pieces,

    /// <summary>Only its first line. The elements of an array then come as if each were a reply.</summary>
    Header,
}

/// <summary>A front's end of a channel: it sends commands, and cuts what comes back into replies and messages. The front's task.</summary>
internal sealed class ShardChannel(ulong shard, Purpose purpose, Alarm alarm) : IChannelUser
{
    private ReplyCutter _cutter;
    private int _length;
    private bool _isPiece;
    private int _setupReplies;
    private bool _hasUnflushed;
    private bool _hasSentEnd;

    public ulong Shard => shard;

    public Purpose Purpose => purpose;

    /// <summary>Its opener sets it at once.</summary>
    public ChannelEnd End { get; set; } = null!;

    /// <summary>The offset of the next command.</summary>
    public long SentBytes { get; private set; }

    /// <summary>Its session holds subscriptions or cached keys. The client learns of their loss only by the end of its connection.</summary>
    public bool IsVital { get; set; }

    /// <summary>For <see cref="Purpose.Messages"/>.</summary>
    public MessageProgress? Progress { get; set; } = purpose == Purpose.Messages ? new MessageProgress() : null;

    /// <summary>Of its last <see cref="Sessions.IdleMark"/>. No write whose reply is due has run up to this entry.</summary>
    public ulong IdleIndex { get; set; }

    /// <summary>The one that its session has selected; null: it is not known.</summary>
    public int? Database { get; set; } = 0;

    /// <summary>Its session holds a WATCH.</summary>
    public bool IsWatching { get; set; }

    /// <summary>MONITOR has answered, so each further line is a message.</summary>
    public bool IsMonitoring { get; set; }

    /// <summary>The error by which the session has refused the client's login or options. Null: there is none.</summary>
    public byte[]? SetupError { get; private set; }

    /// <summary>The session has ended before the client's commands.</summary>
    public bool IsLoginRefused => SetupError.AsSpan().StartsWith(ChannelWords.LoginRefused);

    /// <summary>The session may refuse all commands until FRONT.RESUME.</summary>
    public bool MustResume { get; set; }

    /// <summary>The bytes of the last <see cref="Peek"/>, until <see cref="Take"/>.</summary>
    public ReadOnlySpan<byte> Current => End.Inbox.Bytes[.._length];

    /// <summary>The first bytes of the <see cref="Current"/> reply are taken already.</summary>
    public bool IsWithinReply => _cutter.IsInPieces;

    public void Send(ReadOnlySpan<byte> commands)
    {
        if (MustResume)
        {
            MustResume = false;
            SendSetup(ChannelWords.ResumeCommand);
        }

        End.Outbox.Write(commands);
        SentBytes += commands.Length;
        _hasUnflushed = true;
    }

    /// <summary>Sends a command whose reply nobody waits for. No other reply may be due.</summary>
    public void SendSetup(ReadOnlySpan<byte> command)
    {
        Send(command);
        _setupReplies++;
    }

    public void Flush()
    {
        if (_hasUnflushed)
        {
            _hasUnflushed = false;
            End.Outbox.Push();
        }
    }

    /// <summary>The client sends nothing more.</summary>
    public void NoteClientEnded()
    {
        if (!_hasSentEnd)
        {
            _hasSentEnd = true;
            End.Signal(ChannelSignal.Ended);
        }
    }

    /// <summary>After <see cref="Arrival.Closed"/>: the command at this offset has certainly not run.</summary>
    public bool HasNotSeen(long offset) => offset >= End.SeenByOther;

    /// <summary>Finds the next thing, without a wait. It stays until <see cref="Take"/>.</summary>
    public Arrival Peek(Cut cut)
    {
        var inbox = End.Inbox;
        while (true)
        {
            var wanted = _setupReplies > 0 ? Cut.Whole : cut;
            var arrival = inbox.Bytes.IsEmpty ? Arrival.Nothing : CutNext(inbox.Bytes, wanted);
            if (arrival == Arrival.Reply && _setupReplies > 0)
            {
                TakeSetupReply();
            }
            else if (arrival != Arrival.Nothing)
            {
                return arrival;
            }
            else if (!inbox.TryRefill(out var hasEnded))
            {
                return hasEnded ? Arrival.Closed : Arrival.Nothing;
            }
        }
    }

    public void Take()
    {
        End.Inbox.Remove(_length);
        _length = 0;
        if (_isPiece)
        {
            _cutter.NotePieceRemoved();
        }
        else
        {
            _cutter = default;
        }
    }

    public void Close()
    {
        End.Close();
        End.Inbox.Complete();
    }

    void IChannelUser.OnInput(bool mayRunHere) => alarm.Set(mayRunHere);

    /// <summary>Only fronts send signals.</summary>
    void IChannelUser.OnSignal(ChannelSignal signal)
    {
    }

    void IChannelUser.OnClosed() => alarm.Set(mayRunHere: false);

    private Arrival CutNext(ReadOnlySpan<byte> bytes, Cut cut)
    {
        _isPiece = false;
        if (cut == Cut.Header)
        {
            _length = bytes.IndexOf((byte)'\n') + 1;
            return _length > 0 ? Arrival.Reply : Arrival.Nothing;
        }

        var isPush = !IsWithinReply && (bytes[0] == '>' || IsMonitoring);
        var isWhole = _cutter.TryFindEnd(bytes);
        _length = _cutter.Length;
        if (isWhole)
        {
            return isPush && !IsConfirmation(Current) ? Arrival.Message : Arrival.Reply;
        }

        _isPiece = cut == Cut.Pieces && !isPush && _length >= FrontLimits.WholeReplyBytesMax;
        return _isPiece ? Arrival.Piece : Arrival.Nothing;
    }

    /// <summary>SUBSCRIBE and its like answer with a push.</summary>
    private bool IsConfirmation(ReadOnlySpan<byte> push)
    {
        if (purpose != Purpose.Messages)
        {
            return false;
        }

        var reader = new ReplyReader(push);
        _ = reader.ReadText();
        return reader.ReadText().EndsWith("subscribe"u8);
    }

    private void TakeSetupReply()
    {
        _setupReplies--;
        if (Current[0] == '-')
        {
            SetupError ??= Current.ToArray();
        }

        Take();
    }
}
