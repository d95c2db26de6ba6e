using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Search.Aggregates;

/// <summary>Serves this node's cursors to other members, because a pooled client may send FT.CURSOR to any node. Any thread.</summary>
/// <remarks>A page is often longer than an answer may be, so it waits here under the asker's ticket until its last part is fetched. ON THE WIRE, little-endian:
/// <code>
/// argument = u8 verb | u8 protocol | i32 rows or 0; of Fetch: offset | i64 cursor | i64 ticket | user
/// answer   = u8 0: not here | u8 1, i32 length of the page, a part of it
/// page     = i32 length of the index's definition, or 0 if the reply has no rows | definition | reply
/// </code></remarks>
internal sealed class CursorPages(Cursors cursors)
{
    public const int AnswerHeadBytes = 1 + sizeof(int);

    private const int NumberAt = 2;
    private const int CursorAt = NumberAt + sizeof(int);
    private const int TicketAt = CursorAt + sizeof(long);
    private const int UserAt = TicketAt + sizeof(long);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, (byte[] Bytes, long EndMs)> _waiting = [];

    /// <summary>ON THE WIRE.</summary>
    public enum Verb : byte
    {
        Read,
        Delete,
        Fetch,
    }

    public static MemberQuestion Question { get; } = new("ft.cursor", ArgumentShape.AtLeast(UserAt), firstRelease: "1.4.0");

    public static byte[] Encode(Verb verb, int protocol, int number, long cursor, long ticket, string user)
    {
        var question = Question.Create(UserAt + user.Length, out var argument);
        argument[0] = (byte)verb;
        argument[1] = (byte)protocol;
        BinaryPrimitives.WriteInt32LittleEndian(argument[NumberAt..], number);
        BinaryPrimitives.WriteInt64LittleEndian(argument[CursorAt..], cursor);
        BinaryPrimitives.WriteInt64LittleEndian(argument[TicketAt..], ticket);
        user.ToBytes().CopyTo(argument[UserAt..]);
        return question;
    }

    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        var number = BinaryPrimitives.ReadInt32LittleEndian(argument[NumberAt..]);
        var id = BinaryPrimitives.ReadInt64LittleEndian(argument[CursorAt..]);
        var ticket = BinaryPrimitives.ReadInt64LittleEndian(argument[TicketAt..]);
        var user = argument[UserAt..].ToText();
        var verb = (Verb)argument[0];
        if (verb == Verb.Fetch)
        {
            return PartOf(ticket, number);
        }

        if (!cursors.Has(user, id))
        {
            return [0];
        }

        var page = MakePage(verb, protocol: argument[1] == 3 ? 3 : 2, user, id, number > 0 ? number : null);
        using var locked = _lock.EnterScope();
        _waiting[ticket] = (page, Environment.TickCount64 + SearchLimits.RelayedPageMilliseconds);
        return PartOf(ticket, offset: 0);
    }

    /// <summary>Forgets the pages whose asker has gone.</summary>
    public void DropOld()
    {
        using var locked = _lock.EnterScope();
        foreach (var (ticket, _) in _waiting.Where(static page => page.Value.EndMs < Environment.TickCount64))
        {
            _ = _waiting.Remove(ticket);
        }
    }

    private byte[] MakePage(Verb verb, int protocol, string user, long id, int? count)
    {
        using var reply = new RespWriter(protocol);
        byte[] definition = [];
        try
        {
            if (verb == Verb.Delete)
            {
                cursors.Delete(reply, user, id);
            }
            else
            {
                RequireRoom();

                // The asker checks the rights, because it has passed the read barrier.
                cursors.Read(reply, user, id, count, schema => definition = [.. schema.Definition], SearchLimits.RelayedPageBytes);
            }
        }
        catch (SearchException e)
        {
            reply.Reset();
            e.WriteTo(reply);
        }

        byte[] page = [0, 0, 0, 0, .. definition, .. reply.Written];
        BinaryPrimitives.WriteInt32LittleEndian(page, definition.Length);
        return page;
    }

    private void RequireRoom()
    {
        using var locked = _lock.EnterScope();
        if (_waiting.Values.Sum(static page => (long)page.Bytes.Length) > SearchLimits.RelayedBytesMax)
        {
            throw new SearchException("TRYAGAIN the node of this cursor is sending too many pages to other nodes");
        }
    }

    private byte[] PartOf(long ticket, int offset)
    {
        using var locked = _lock.EnterScope();
        if (!_waiting.TryGetValue(ticket, out var page) || (uint)offset >= (uint)page.Bytes.Length)
        {
            return [0];
        }

        var length = Math.Min(page.Bytes.Length - offset, SearchLimits.RelayedPartBytes);
        if (offset + length == page.Bytes.Length)
        {
            _ = _waiting.Remove(ticket);
        }
        else
        {
            _waiting[ticket] = (page.Bytes, Environment.TickCount64 + SearchLimits.RelayedPageMilliseconds);
        }

        byte[] answer = [1, 0, 0, 0, 0, .. page.Bytes.AsSpan(offset, length)];
        BinaryPrimitives.WriteInt32LittleEndian(answer.AsSpan(1), page.Bytes.Length);
        return answer;
    }
}
