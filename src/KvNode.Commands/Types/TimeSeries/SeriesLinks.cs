using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>A compaction rule without its destination. PERSISTED, little-endian.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal struct RuleState
{
    public Bucketing Buckets;

    /// <summary>The start of the open bucket, if <see cref="Open"/> has samples.</summary>
    public long Start;

    public Aggregate Open;
}

/// <summary>The source of a series, and its rules. A link counts only while both series name each other, so deleting one of them needs no write of the other.</summary>
/// <remarks>PERSISTED, little-endian. A length of -1 stands for no source.
/// <code>length 4 | source | (RuleState | length 4 | destination)...</code></remarks>
internal sealed class SeriesLinks
{
    public byte[]? Source { get; set; }

    public List<(byte[] Destination, RuleState State)> Rules { get; } = [];

    /// <summary>The destinations, and then the source.</summary>
    public IEnumerable<byte[]> OtherEnds => Rules.Select(static rule => rule.Destination).Append(Source).OfType<byte[]>();

    public static bool TryGetSource(ReadOnlySpan<byte> links, out ReadOnlySpan<byte> source)
    {
        var length = links.Length < sizeof(int) ? -1 : BinaryPrimitives.ReadInt32LittleEndian(links);
        var hasSource = length >= 0 && length <= links.Length - sizeof(int);
        source = hasSource ? links.Slice(sizeof(int), length) : default;
        return hasSource;
    }

    /// <summary>Reads as much as is right. The bytes may come from anybody.</summary>
    public static SeriesLinks Parse(ReadOnlySpan<byte> bytes)
    {
        var links = new SeriesLinks { Source = TryGetSource(bytes, out var source) ? source.ToArray() : null };
        for (var rules = new RuleWalk(bytes); links.Rules.Count <= CommandLimits.SeriesRulesMax && rules.MoveNext();)
        {
            links.Rules.Add((rules.Destination.ToArray(), rules.State));
        }

        return links;
    }

    public bool IsSound() => Rules.Count <= CommandLimits.SeriesRulesMax && (Source?.Length ?? 0) <= CommandLimits.KeyBytesMax && Rules.TrueForAll(static rule =>
        rule.Destination.Length <= CommandLimits.KeyBytesMax && rule.State.Buckets.IsSound && rule.State.Open.Count >= 0 && rule.State.Start > -rule.State.Buckets.Duration);

    /// <summary>The keys at both ends of the links; none without links.</summary>
    public byte[][] KeysWith(ReadOnlySpan<byte> own) => OtherEnds.Any() ? [own.ToArray(), .. OtherEnds] : [];

    public int IndexOf(ReadOnlySpan<byte> destination)
    {
        var index = Rules.Count - 1;
        while (index >= 0 && !destination.SequenceEqual(Rules[index].Destination))
        {
            index--;
        }

        return index;
    }

    /// <returns>Empty without links.</returns>
    public byte[] Encode()
    {
        var bytes = new List<byte>();
        if (Source is not null || Rules.Count > 0)
        {
            bytes.AddRange([.. BitConverter.GetBytes(Source?.Length ?? -1), .. Source ?? []]);
        }

        foreach (var (destination, state) in Rules)
        {
            bytes.AddRange([.. MemoryMarshal.AsBytes<RuleState>([state]), .. BitConverter.GetBytes(destination.Length), .. destination]);
        }

        return [.. bytes];
    }
}

/// <summary>Walks the rules in the bytes of <see cref="SeriesLinks"/>, without a copy.</summary>
internal ref struct RuleWalk(ReadOnlySpan<byte> links)
{
    private readonly ReadOnlySpan<byte> _links = links;
    private int _next = sizeof(int) + (SeriesLinks.TryGetSource(links, out var source) ? source.Length : 0);

    /// <summary>The position of the rule's state.</summary>
    public int At { get; private set; }

    public readonly RuleState State => MemoryMarshal.Read<RuleState>(_links[At..]);

    public ReadOnlySpan<byte> Destination { get; private set; }

    public bool MoveNext()
    {
        var nameAt = _next + Unsafe.SizeOf<RuleState>() + sizeof(int);
        var length = nameAt > _links.Length ? -1 : BinaryPrimitives.ReadInt32LittleEndian(_links[(nameAt - sizeof(int))..]);
        if (length < 0 || length > _links.Length - nameAt)
        {
            return false;
        }

        At = _next;
        Destination = _links.Slice(nameAt, length);
        _next = nameAt + length;
        return true;
    }
}
