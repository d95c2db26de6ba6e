using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The arguments <c>IDS numids id [id ...]</c> of a command.</summary>
/// <param name="First">The position of the first id.</param>
internal readonly record struct IdList(int First, int Count)
{
    /// <summary>Reads the number of the ids; false after one of the two errors.</summary>
    /// <param name="at">The position of the word IDS, which is not the last. Afterwards it is that of the last id.</param>
    public static bool TryRead(CommandArgs args, ref int at, RespWriter reply, ReadOnlySpan<byte> notPositive, ReadOnlySpan<byte> tooMany, out IdList ids)
    {
        ids = default;
        if (!CommandNumbers.TryParse(args[at + 1], out var count) || count < 1)
        {
            return reply.Refuse(notPositive);
        }

        if (count > args.Count - at - 2)
        {
            return reply.Refuse(tooMany);
        }

        ids = new IdList(at + 2, (int)count);
        at += 1 + ids.Count;
        return true;
    }

    /// <summary>False after the error: one of them is no id.</summary>
    public bool AreRight(CommandArgs args, RespWriter reply)
    {
        var areRight = true;
        for (var i = 0; areRight && i < Count; i++)
        {
            areRight = StreamIds.TryRead(args[First + i], reply, out _);
        }

        return areRight;
    }

    public StreamId At(CommandArgs args, int index) => StreamIds.TryParse(args[First + index], missing: 0, out var id) ? id : default;
}
