using System.Globalization;
using System.IO.Hashing;

namespace KvNode.Storage.Snapshots;

/// <summary>
/// A few numbers that are equal on all nodes that have applied the same entry.
/// </summary>
/// <remarks>
/// <see cref="Content"/> is XXH64 (seed 0) over the records as they stand in a <c>state.bin</c>. So it can be computed from a
/// snapshot file too, and does not depend on ids or on what is still to remove. It finds mistakes, it does not withstand a
/// forger.
/// </remarks>
internal sealed record StoreDigest
{
    /// <summary>Index and term of the last log entry in the state.</summary>
    public required ulong Index { get; init; }
    public required ulong Term { get; init; }

    /// <summary>The state's own clock, milliseconds since the Unix epoch.</summary>
    public required long ClockMs { get; init; }

    /// <summary>Keys walked.</summary>
    public required long Count { get; init; }

    /// <summary>Of all keys, tags and values.</summary>
    public required ulong Content { get; init; }

    /// <summary>Of the consensus engine's own bytes, which are replicated as well.</summary>
    public required ulong Engine { get; init; }

    /// <summary><c>index@term count clock content-engine</c>, the last two in hexadecimal.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture, $"{Index}@{Term} {Count} {ClockMs} {Content:x16}-{Engine:x16}");
}

/// <summary>Computes digests.</summary>
internal static class StoreDigests
{
    // Between two looks at the cancellation.
    private const int PieceBytes = 64 * 1024;

    extension(Store store)
    {
        /// <summary>Reads the whole state and condenses it: some hundred nanoseconds a key, in constant memory. Pins LMDB's
        /// pages as any view does.</summary>
        public StoreDigest ComputeDigest(CancellationToken cancellation = default)
        {
            using var view = store.OpenView(out var engineState);
            var (index, term, clockMs) = (view.Index, view.Term, view.ClockMs);
            using var source = new StoreRecordSource(view);
            var records = new RecordEncoder(source);
            var hash = new XxHash64();
            var piece = new byte[PieceBytes];
            int length;
            do
            {
                cancellation.ThrowIfCancellationRequested();
                length = records.Fill(piece);
                hash.Append(piece.AsSpan(0, length));
            }
            while (length == piece.Length);

            return new StoreDigest
            {
                Index = index,
                Term = term,
                ClockMs = clockMs,
                Count = records.Count,
                Content = hash.GetCurrentHashAsUInt64(),
                Engine = XxHash64.HashToUInt64(engineState),
            };
        }
    }
}
