using System.Runtime.CompilerServices;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>The keys of MGET, EXISTS and their like, which begin at the first argument.</summary>
internal static class KeyArguments
{
    /// <summary>A command calls this before it uses each of its keys. One call in <see cref="KeyspaceView.ExpectedKeysMax"/> fetches the next keys from memory
    /// together, so that their cache misses overlap. It changes no result and no charge.</summary>
    /// <param name="at">The argument that is the next key.</param>
    /// <param name="step">From one key to the next.</param>
    /// <param name="isRead">See <see cref="KeyspaceView.Expect"/>.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Fetch(KeyspaceView db, scoped CommandArgs args, int at, int step = 1, bool isRead = true)
    {
        if (at + step < args.Count && at % (KeyspaceView.ExpectedKeysMax * step) == 1 && db.IsBeyondCaches)
        {
            FetchFrom(db, args, at, step, isRead);
        }
    }

    private static void FetchFrom(KeyspaceView db, CommandArgs args, int first, int step, bool isRead)
    {
        var end = Math.Min(first + (KeyspaceView.ExpectedKeysMax * step), args.Count);
        for (var i = first; i < end; i += step)
        {
            db.Expect(args[i], isRead);
        }

        db.FetchExpected();
    }
}
