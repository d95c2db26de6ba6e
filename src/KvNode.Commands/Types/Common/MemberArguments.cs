using System.Runtime.CompilerServices;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>Arguments that the commands of several types have.</summary>
internal static class MemberArguments
{
    // The processor waits for about so many lines of memory at once. It is a power of two.
    private const int FetchedMax = 16;
    private const int FetchedMin = 3;

    // A longer name would cost more to hash twice than its fetch saves.
    private const int FetchedBytesMax = 256;

    /// <summary>Reads the <c>[count]</c> behind the key of SPOP and its like; without one it is 1. False after the error.</summary>
    public static bool TryReadCount(CommandArgs args, RespWriter reply, out long count)
    {
        count = 1;
        return args.Count > 3 ? reply.Refuse(RespError.Syntax)
            : args.Count == 2 || (CommandNumbers.TryParse(args[2], out count) && count >= 0)
            || reply.Refuse("ERR value is out of range, must be positive"u8);
    }

    /// <summary>A command calls this before it looks up each of its members. Every 16th call fetches the next ones from memory together,
    /// so that their cache misses overlap. It changes no result and no charge.</summary>
    /// <param name="first">The argument that is the command's first member.</param>
    /// <param name="at">The argument that is the next member.</param>
    /// <param name="step">From one member to the next: 1 or 2.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Fetch(ref Collection items, scoped CommandArgs args, int first, int at, int step)
    {
        if (at + ((FetchedMin - 1) * step) < args.Count && ((at - first) & ((FetchedMax * step) - 1)) == 0 && items.ExpectLookups())
        {
            FetchFrom(items, args, at, step);
        }
    }

    private static void FetchFrom(scoped in Collection items, CommandArgs args, int at, int step)
    {
        Span<ulong> hashes = stackalloc ulong[2 * FetchedMax];
        var count = 0;
        for (var end = Math.Min(args.Count, at + (FetchedMax * step)); at < end && args[at].Length <= FetchedBytesMax; at += step)
        {
            hashes[count++] = items.HashOf(Collection.Member, args[at]);
            if (items.HasTimes)
            {
                hashes[count++] = items.HashOf(ItemTimes.ByMember, args[at]);
            }
        }

        items.Fetch(hashes[..count]);
    }
}
