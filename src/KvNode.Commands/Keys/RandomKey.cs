using KvNode.Commands.Types.Common.Level1;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Picks a key at random without counting keys.</summary>
/// <remarks>Keys are in byte order, so it goes down as in a tree: among the keys with a common beginning it draws the next byte, a few times. Of
/// the keys that are left it takes one of the first <see cref="StepsMax"/>. Keys behind long gaps are drawn more often.</remarks>
internal static class RandomKey
{
    private const int LevelsMax = 6;
    private const int StepsMax = 64;

    // A key with which others begin is taken itself once in so many times.
    private const int KeysAndLongerOnes = 8;

    // If all drawn keys are deleted or expired, it passes so many others to find some that exist.
    private const int PassedMax = 20_000;

    /// <summary>False when there is no key, or none that is quickly found among deleted ones.</summary>
    public static bool TryFind(KeyspaceView db, out byte[] key) =>
        TryTake(db, Draw(db), StepsMax, out key) || TryTake(db, default, PassedMax, out key);

    /// <summary>Takes any one of the first keys of a range.</summary>
    /// <param name="passedMax">So many records it looks at, deleted ones included.</param>
    private static bool TryTake(KeyspaceView db, in KeyRange range, int passedMax, out byte[] key)
    {
        key = [];
        var found = 0;
        using var keys = db.Scan(range);
        for (var passed = 0; passed < passedMax && found < StepsMax && keys.Step(); passed++)
        {
            // Each of n keys stays with a chance of 1 in n.
            if (keys.IsLive && Random.Shared.Next(++found) == 0)
            {
                key = keys.Key.ToArray();
            }
        }

        return found > 0;
    }

    private static KeyRange Draw(KeyspaceView db)
    {
        var range = default(KeyRange);
        for (var level = 0; level < LevelsMax; level++)
        {
            if (!TryTakeEnd(db, range, descending: false, out var first) || !TryTakeEnd(db, range, descending: true, out var last))
            {
                break;
            }

            var common = first.AsSpan().CommonPrefixLength(last);
            if (common == first.Length)
            {
                // The others begin with this key, so it is one choice beside their next bytes.
                byte[] second = [.. first, 0];
                if (common == last.Length || Random.Shared.Next(KeysAndLongerOnes) == 0)
                {
                    return new KeyRange { Start = first, End = second, HasEnd = true };
                }

                _ = TryTakeEnd(db, new KeyRange { Start = second }, descending: false, out first);
            }

            // No key may have the byte that is drawn: then it is the next one that a key has.
            last[common] = (byte)Random.Shared.Next(first[common], last[common] + 1);
            _ = TryTakeEnd(db, new KeyRange { Start = last.AsSpan(0, common + 1) }, descending: false, out var drawn);
            range = DrawsByName.Narrow(range, drawn.AsSpan(0, common + 1));
        }

        return range;
    }

    /// <summary>The first or the last key of a range, deleted or not.</summary>
    private static bool TryTakeEnd(KeyspaceView db, in KeyRange range, bool descending, out byte[] key)
    {
        using var keys = db.Scan(new KeyRange { Start = range.Start, End = range.End, HasEnd = range.HasEnd, Descending = descending });
        var isFound = keys.Step();
        key = isFound ? keys.Key.ToArray() : [];
        return isFound;
    }
}
