using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>Answers members, with their scores or without, as one array whose length is known only at its end.</summary>
/// <remarks>In RESP3 a member and its score are an array of their own.</remarks>
internal sealed class MemberReply(RespWriter reply, bool hasScores)
{
    private readonly int _start = reply.Length;
    private long _members;

    public static void WriteHeader(RespWriter reply, long members, bool hasScores) =>
        reply.ArrayHeader(hasScores && reply.Protocol != 3 ? 2 * members : members);

    /// <summary>Writes a member or a field.</summary>
    /// <param name="hasValue">The caller writes its score or value next.</param>
    public static void WriteName(RespWriter reply, ReadOnlySpan<byte> name, bool hasValue)
    {
        if (hasValue && reply.Protocol == 3)
        {
            reply.ArrayHeader(2);
        }

        reply.Bulk(name);
    }

    public static void Write(RespWriter reply, ReadOnlySpan<byte> member, double score, bool hasScores)
    {
        WriteName(reply, member, hasScores);
        if (hasScores)
        {
            reply.Double(score);
        }
    }

    public void Add(ReadOnlySpan<byte> member, double score)
    {
        if (++_members > reply.ItemsMax)
        {
            throw new ReplyTooLargeException(reply.BytesMax);
        }

        Write(reply, member, score, hasScores);
    }

    public void End()
    {
        var end = reply.Length;
        WriteHeader(reply, _members, hasScores);
        reply.MoveBack(end, _start);
    }
}

/// <summary>Writes the value of a field, or the score of a member, as one element of a reply.</summary>
internal delegate void ValueWriter(RespWriter reply, ReadOnlySpan<byte> stored);
