using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The last estimate of a command on one state of the store. Any thread.</summary>
/// <remarks>The workers of a queue all send the same RPOP, and many of them do between two entries. The estimate of its reply samples the list, which costs
/// more than the pop itself. So only the first worker pays for it.</remarks>
internal sealed class RecentEstimate
{
    private const int ValueBits = 20;
    private const ulong ValueMask = (1UL << ValueBits) - 1;

    // The upper bits of a name, and the estimate. One word needs no lock.
    private ulong _last;

    /// <summary>A hash of a command and of the state that the view shows.</summary>
    public static ulong NameOf(ReadOnlySpan<byte> command, StoreReadView view) =>
        XxHash3.HashToUInt64(command, seed: ((long)view.Index * StoreLimits.DatabasesMax) + view.Database) & ~ValueMask;

    public bool TryGet(ulong name, out long estimate)
    {
        var last = Volatile.Read(ref _last);
        estimate = (long)(last & ValueMask);
        return (last & ~ValueMask) == name;
    }

    /// <summary>A high estimate is not kept: its command is dear anyway.</summary>
    public void Set(ulong name, long estimate)
    {
        if ((ulong)estimate <= ValueMask)
        {
            Volatile.Write(ref _last, name | (ulong)estimate);
        }
    }
}
