using System.Buffers.Binary;

namespace KvNode.Commands.Stats;

/// <summary>The hashes of the keys that this node's clients have read, until it reports them to the leader.</summary>
/// <remarks>A full log drops reads. Nobody empties a leader's, so there a read costs one comparison. Any thread; a race loses one read.</remarks>
/// <param name="hasBegun">Called for the first read after a report.</param>
internal sealed class ReadLog(Action? hasBegun)
{
    // A read is the key's hash, with the number of reads in bits that no table of uses looks at.
    private const int ReadsShift = 32;
    private const ulong ReadsMask = 0xFFUL << ReadsShift;

    private readonly ulong[] _ring = new ulong[CommandLimits.ReportedReadsMax];
    private readonly Lock _taking = new();
    private long _added;
    private long _taken;
    private int _hasBegun;

    /// <summary>ON THE WIRE: each number is one read. The answer is empty.</summary>
    public static MemberQuestion Report { get; } = new("u", ArgumentShape.NumberList, firstRelease: "1.1.0");

    /// <summary>The reads in the argument of a report, by their position in it.</summary>
    public static bool TryRead(ReadOnlySpan<byte> argument, int position, out ulong hash, out int reads)
    {
        var isThere = BinaryPrimitives.TryReadUInt64LittleEndian(argument[(position * sizeof(ulong))..], out hash);
        reads = (int)((hash & ReadsMask) >> ReadsShift);
        return isThere;
    }

    public void Add(ulong hash)
    {
        if (Volatile.Read(ref _added) - Volatile.Read(ref _taken) >= CommandLimits.ReportedReadsMax)
        {
            return;
        }

        _ring[(Interlocked.Increment(ref _added) - 1) % CommandLimits.ReportedReadsMax] = (hash & ~ReadsMask) | (1UL << ReadsShift);
        if (_hasBegun == 0 && Interlocked.Exchange(ref _hasBegun, 1) == 0)
        {
            hasBegun?.Invoke();
        }
    }

    /// <summary>Empties the log into messages for the leader's <see cref="KeyUses.AddReport"/>.</summary>
    public List<byte[]> TakeReports(int bytesMax)
    {
        lock (_taking)
        {
            _ = Interlocked.Exchange(ref _hasBegun, 0);
            var reports = new List<byte[]>();
            for (var end = Volatile.Read(ref _added); _taken < end;)
            {
                var reads = (int)Math.Min(end - _taken, (bytesMax - Report.Name.Length) / sizeof(ulong));
                var report = Report.Create(reads * sizeof(ulong), out var argument);
                for (var i = 0; i < reads; i++)
                {
                    BinaryPrimitives.WriteUInt64LittleEndian(argument[(i * sizeof(ulong))..], _ring[(_taken + i) % CommandLimits.ReportedReadsMax]);
                }

                reports.Add(report);
                Volatile.Write(ref _taken, _taken + reads);
            }

            return reports;
        }
    }
}
