using System.Buffers;
using System.Runtime.InteropServices;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Follows the <see cref="WriteOrigin"/>s of the entry that is being applied: it sets and obeys fences, and keeps the replies. Apply thread.</summary>
internal sealed class EntryOrigins
{
    private static readonly byte[] Fenced = [.. "TRYAGAIN The command was not executed, because the link from its node has ended"u8];

    private readonly ArrayBufferWriter<byte> _origins = new();
    private volatile LinkFences _fences = LinkFences.None;
    private ulong _index;
    private int _next;
    private int _command;
    private WriteOrigin _present;
    private int _replyAt;
    private bool _isReplyLost;

    /// <summary>Null: no front can ask this node, as in a restore.</summary>
    public KeptReplies? Kept { get; set; }

    /// <inheritdoc cref="Kept"/>
    public KeptMessages? Messages { get; set; }

    /// <summary>Any thread.</summary>
    public LinkFences Fences => _fences;

    /// <summary>A remaining write of the entry has an origin. Each write then needs <see cref="BeginStep"/> and <see cref="EndStep"/>.</summary>
    public bool HasMore { get; private set; }

    /// <summary>The error with which the present write must answer; null: it runs.</summary>
    public byte[]? Refusal { get; private set; }

    // Takes the reply to a write whose session is at another member.
    private RespWriter Writer => field ??= new RespWriter { WriteBytesMax = Kept!.ReplyBytesMax };

    private ReadOnlySpan<WriteOrigin> Origins => MemoryMarshal.Cast<byte, WriteOrigin>(_origins.WrittenSpan);

    /// <summary>At the start, and after a snapshot.</summary>
    public void Load(StoreReadView view)
    {
        // A fence that other threads can see promises that the earlier replies are kept, or known to be missing.
        Kept?.BeginAfter(view.Index);
        _fences = LinkFences.In(view);
        BeginEntry(view.Index);
        Messages?.Forget();
        Messages?.EndBatch();
    }

    public void BeginEntry(ulong index)
    {
        _index = index;
        Messages?.EntryIndex = index;
    }

    public void Begin(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        var origins = header.HasUsers ? BatchUsers.OriginsOf(payload, header) : default;
        HasMore = !origins.IsEmpty;
        if (HasMore)
        {
            _origins.ResetWrittenCount();
            _origins.Write(MemoryMarshal.AsBytes(origins));
            _next = 0;
            _command = 0;
        }
    }

    /// <returns>The destination of the next write's reply.</returns>
    public Replies BeginStep(WriteView view, in Replies replies)
    {
        if (Origins[_next].Command != _command++)
        {
            return replies;
        }

        _present = Origins[_next++];
        HasMore = _next < Origins.Length;
        if (_present.Kind == OriginKind.Fence)
        {
            AddFence(view, _present.Link);
            return replies;
        }

        Refusal = _fences.Admit(_present.Link, _present.SeenFences) ? null : Fenced;
        if (Refusal is not null || Kept is null)
        {
            return replies;
        }

        var writer = replies.Writer;
        if (replies.Batch is null)
        {
            writer = Writer;
            writer.Protocol = _present.Protocol;
        }

        _replyAt = writer.Length;
        _isReplyLost = _present.Kind == OriginKind.Step;
        return replies with { Writer = writer, Keeper = this };
    }

    /// <summary>The writer will not hold the whole reply of the present write.</summary>
    public void LoseReply() => _isReplyLost = true;

    /// <param name="replies">From <see cref="BeginStep"/>.</param>
    public void EndStep(in Replies replies)
    {
        Refusal = null;
        if (replies.Keeper is null)
        {
            return;
        }

        _isReplyLost |= replies.Writer.Spilled.Bytes > 0;
        var reply = _isReplyLost ? default : replies.Writer.Written[_replyAt..];
        if (_isReplyLost || !IsRepeatable(reply))
        {
            Kept!.Add(_index, _present, reply);
        }

        if (replies.Batch is null)
        {
            replies.Writer.Reset();
        }
    }

    /// <summary>The write has had no effect, and its session would run it again. So may the front.</summary>
    private bool IsRepeatable(ReadOnlySpan<byte> reply) => _present.Kind == OriginKind.Blocked
        ? !BlockedReplies.IsFound(reply)
        : reply.SequenceEqual(ShardCheck.HandingOverReply);

    private void AddFence(WriteView view, ulong link)
    {
        // Each client of a broken link may log one.
        if (!_fences.Contains(link))
        {
            _fences = _fences.With(link);
            _fences.Save(view);
        }
    }
}
