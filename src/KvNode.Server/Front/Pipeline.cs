using System.Runtime.InteropServices;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>Requests in their client's order, with their bytes, and with the replies that must wait for earlier ones.</summary>
internal sealed class Pipeline : IDisposable
{
    // An idle client keeps lists of at most this length.
    private const int KeptRequestsMax = 16;

    private readonly List<Request> _requests = [];
    private readonly List<Place> _places = [];
    private ByteBuffer _commands;
    private ByteBuffer _replies;
    private CommandMemory? _memory;
    private long _countedBytes;

    public Span<Request> Requests => CollectionsMarshal.AsSpan(_requests);

    public int Count => _requests.Count;

    /// <summary>The client has the replies of so many.</summary>
    public int Emitted { get; set; }

    public bool IsFull => Count >= FrontLimits.PipelineRequestsMax || _commands.Length + (long)_replies.Length >= FrontLimits.PipelineBytesMax;

    public int ReplyBytes => _replies.Length;

    /// <summary>The memory that its maker keeps for as long as the pipeline, such as the parts of a split command.</summary>
    public long MakerBytes { get; set; }

    private long HeldBytes => MakerBytes + _commands.HeldBytes + _replies.HeldBytes + ((long)Count * FrontLimits.QueuedCommandBytes);

    public ref Request this[int index] => ref Requests[index];

    /// <summary>Counts the pipeline for its client from now until <see cref="Dispose"/>, with the replies that are still to come.</summary>
    public void CountIn(CommandMemory memory)
    {
        _memory = memory;
        memory.Report(ref _countedBytes, HeldBytes);
    }

    /// <param name="before">The commands whose replies are the request's leading ones.</param>
    /// <returns>Its index.</returns>
    public int Add(in Request request, ReadOnlySpan<byte> command, ReadOnlySpan<byte> before = default)
    {
        _places.Add(new Place { CommandAt = _commands.Length, CommandBytes = before.Length + command.Length, LeadingBytes = before.Length });
        _commands.Append(before);
        _commands.Append(command);
        _requests.Add(request);
        return Count - 1;
    }

    /// <summary>Gives an unsent request another last command. Its leading commands stay.</summary>
    public void ReplaceCommand(int index, ReadOnlySpan<byte> command)
    {
        var before = CommandOf(index)[.._places[index].LeadingBytes].ToArray();
        ref var place = ref CollectionsMarshal.AsSpan(_places)[index];
        place.CommandAt = _commands.Length;
        place.CommandBytes = before.Length + command.Length;
        _commands.Append(before);
        _commands.Append(command);
    }

    /// <summary>Adds a command for one shard, whatever slots that has.</summary>
    /// <inheritdoc cref="Add" path="/returns"/>
    public int AddFor(ulong shard, ReadOnlySpan<byte> command, bool isWrite = false) =>
        Add(new Request { Shard = shard, IsForShard = true, IsLoose = true, IsWrite = isWrite }, command);

    /// <summary>Adds a command that the front has answered itself.</summary>
    public void AddAnswered(ReadOnlySpan<byte> reply, bool isMuted) => Answer(Add(new Request { IsLoose = true, IsMuted = isMuted }, []), reply);

    public ReadOnlySpan<byte> CommandOf(int index) => _commands.Span.Slice(_places[index].CommandAt, _places[index].CommandBytes);

    /// <summary>Valid until the next reply is added.</summary>
    public ReadOnlyMemory<byte> ReplyOf(int index) => _replies.Memory.Slice(_places[index].ReplyAt, _places[index].ReplyBytes);

    /// <summary>The channel that has it, or has had it last.</summary>
    public ShardChannel? ChannelOf(int index) => _places[index].Channel;

    /// <summary>The error of a session that has ended without a reply to one of these requests, because it did not accept the client. Null: there is none.</summary>
    public byte[]? FindSetupError(int first, int end)
    {
        for (var i = first; i < end; i++)
        {
            if (this[i].Fate != Fate.Answered && ChannelOf(i) is { End.IsClosed: true, SetupError: { } error })
            {
                return error;
            }
        }

        return null;
    }

    /// <summary>Its offset in that channel.</summary>
    public long OffsetOf(int index) => _places[index].Offset;

    /// <summary>The offset at which it ends there.</summary>
    public long EndOf(int index) => _places[index].Offset + _places[index].CommandBytes;

    /// <summary>The <see cref="ChannelEnd.CommittedIndex"/> of that channel before it was sent.</summary>
    public ulong CommittedIndexOf(int index) => _places[index].CommittedIndex;

    public void Send(int index, ShardChannel channel)
    {
        ref var place = ref CollectionsMarshal.AsSpan(_places)[index];
        place.CommittedIndex = channel.End.CommittedIndex;
        channel.Send(CommandOf(index));
        place.Channel = channel;
        place.Offset = channel.SentBytes - place.CommandBytes;
        place.ReplyBytes = 0;
        this[index].Fate = Fate.Sent;
    }

    /// <summary>Adds a piece to a reply. The pieces of one reply come in a row.</summary>
    public void AddToReply(int index, ReadOnlySpan<byte> piece)
    {
        ref var place = ref CollectionsMarshal.AsSpan(_places)[index];
        if (place.ReplyBytes == 0)
        {
            place.ReplyAt = _replies.Length;
        }

        place.ReplyBytes += piece.Length;
        _replies.Append(piece);
        _memory?.Report(ref _countedBytes, HeldBytes);
    }

    public void Answer(int index, ReadOnlySpan<byte> reply)
    {
        CollectionsMarshal.AsSpan(_places)[index].ReplyBytes = 0;
        AddToReply(index, reply);
        this[index].Fate = Fate.Answered;
    }

    /// <summary>These requests are to be sent again.</summary>
    public void Reset(int first, int end)
    {
        foreach (ref var request in Requests[first..end])
        {
            request.Fate = Fate.Unsent;
            request.HasFailed = false;
        }
    }

    /// <summary>All requests are to be sent again, each to the present owner of its slot.</summary>
    public void Restart(Func<int, ulong> ownerOf)
    {
        _replies.Clear();
        foreach (ref var request in Requests)
        {
            request.Fate = Fate.Unsent;
            request.HasFailed = false;
            request.Shard = ownerOf(request.Slot);
        }
    }

    /// <summary>Of its last command.</summary>
    public CommandArgs ArgsOf(int index) => CommandReader.Parse(CommandOf(index)[_places[index].LeadingBytes..]);

    public void Dispose()
    {
        _requests.Clear();
        _places.Clear();
        if (_requests.Capacity > KeptRequestsMax)
        {
            _requests.Capacity = KeptRequestsMax;
            _places.Capacity = KeptRequestsMax;
        }

        _commands.Clear();
        _replies.Clear();
        _memory?.Report(ref _countedBytes, 0);
        Emitted = 0;
    }

    private struct Place
    {
        public int CommandAt;
        public int CommandBytes;
        public int LeadingBytes;
        public int ReplyAt;
        public int ReplyBytes;
        public ShardChannel? Channel;
        public long Offset;
        public ulong CommittedIndex;
    }
}
