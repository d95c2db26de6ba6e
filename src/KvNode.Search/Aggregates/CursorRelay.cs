using System.Buffers.Binary;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Search.Schemas;
using Verb = KvNode.Search.Aggregates.CursorPages.Verb;

namespace KvNode.Search.Aggregates;

/// <summary>One FT.CURSOR for a cursor that this node lacks. It asks the <see cref="CursorPages"/> of all other members, because an id has too few bits to name one.</summary>
internal sealed class CursorRelay(IFeatureHost node, string user, long id)
{
    private readonly long _ticket = Random.Shared.NextInt64();

    /// <param name="count">Null: as many rows as the last page had.</param>
    /// <param name="checkRights">Throws if the user may not query the index any more. The cursor is gone then.</param>
    public async Task ReadAsync(RespWriter reply, int? count, Action<Schema> checkRights)
    {
        var page = await FindAsync(Verb.Read, reply.Protocol, count ?? 0) ?? throw Cursors.NotFound(id);
        var replyAt = sizeof(int) + BinaryPrimitives.ReadInt32LittleEndian(page);
        try
        {
            if (replyAt > sizeof(int))
            {
                checkRights(new Schema(CommandReader.Parse(page[sizeof(int)..replyAt]).CopyFrom(0)));
            }
        }
        catch (SearchException)
        {
            _ = await Task.WhenAll(node.OtherMembers.Select(member => AskAsync(member, Verb.Delete, reply.Protocol, 0)));
            throw;
        }

        Pass(page.AsSpan(replyAt), reply);
    }

    public async Task DeleteAsync(RespWriter reply)
    {
        var page = await FindAsync(Verb.Delete, reply.Protocol, 0) ?? throw new SearchException(Cursors.DoesNotExist);
        Pass(page.AsSpan(sizeof(int)), reply);
    }

    private static void Pass(ReadOnlySpan<byte> foreign, RespWriter reply)
    {
        if (foreign is [(byte)'-', .. var error, _, _])
        {
            reply.Error(error);
        }
        else
        {
            reply.Raw(foreign);
        }
    }

    /// <summary>The member may have moved the cursor, so a client that only repeated its read would miss a page.</summary>
    private SearchException NoAnswer() => new($"UNKNOWN a member that may have the cursor {id} does not answer; run the aggregation again");

    /// <returns>Null: no member has the cursor.</returns>
    private async Task<byte[]?> FindAsync(Verb verb, int protocol, int count)
    {
        var isAnySilent = false;
        await foreach (var asked in Task.WhenEach(node.OtherMembers.Select(async member => (member, await AskAsync(member, verb, protocol, count)))))
        {
            var (member, answer) = await asked;
            if (answer is [1, ..])
            {
                return await FetchRestAsync(member, answer);
            }

            isAnySilent |= answer is null;
        }

        return isAnySilent ? throw NoAnswer() : null;
    }

    private async Task<byte[]> FetchRestAsync(ulong member, byte[]? answer)
    {
        var page = new byte[BinaryPrimitives.ReadInt32LittleEndian(answer.AsSpan(1))];
        var offset = 0;
        while (answer is [1, ..])
        {
            answer.AsSpan(CursorPages.AnswerHeadBytes).CopyTo(page.AsSpan(offset));
            offset += answer.Length - CursorPages.AnswerHeadBytes;
            if (offset == page.Length)
            {
                return page;
            }

            answer = await AskAsync(member, Verb.Fetch, protocol: 0, offset);
        }

        throw NoAnswer();
    }

    private Task<byte[]?> AskAsync(ulong member, Verb verb, int protocol, int number) =>
        node.AskMemberAsync(member, CursorPages.Encode(verb, protocol, number, id, _ticket, user));
}
