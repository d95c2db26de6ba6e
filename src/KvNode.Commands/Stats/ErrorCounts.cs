using System.Text;

namespace KvNode.Commands.Stats;

/// <summary>Error replies by their first word, as INFO errorstats shows them.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class ErrorCounts
{
    /// <summary>Scripts can make up codes. Further codes are counted, but not by name.</summary>
    private const int CodesMax = 128;

    /// <summary>As in Redis, an error counts as ERR unless a blank ends its first word within so many bytes.</summary>
    private const int CodeBytesMax = 32;

    private readonly Lock _lock = new();
    private Entry[] _entries = [];
    private long _total;

    public long Total => Interlocked.Read(ref _total);

    /// <summary>The replies <c>-OOM</c>, which refuse a write beyond <c>maxmemory</c>.</summary>
    public long OutOfMemory => Array.Find(Volatile.Read(ref _entries), static entry => entry.Code.AsSpan().SequenceEqual("OOM"u8)) is { } found
        ? Interlocked.Read(ref found.Count)
        : 0;

    /// <param name="text">The error without its <c>-</c>.</param>
    public void Count(ReadOnlySpan<byte> text)
    {
        _ = Interlocked.Increment(ref _total);
        var code = CodeOf(text, stackalloc byte[CodeBytesMax]);
        if (!TryCount(code))
        {
            lock (_lock)
            {
                if (!TryCount(code) && _entries.Length < CodesMax)
                {
                    Volatile.Write(ref _entries, [.. _entries, new Entry(code.ToArray()) { Count = 1 }]);
                }
            }
        }
    }

    /// <summary>Codes and how often each was answered, in the order of the codes.</summary>
    public IReadOnlyList<KeyValuePair<string, long>> List()
    {
        var list = new List<KeyValuePair<string, long>>();
        foreach (var entry in Volatile.Read(ref _entries))
        {
            list.Add(new(Encoding.ASCII.GetString(entry.Code), Interlocked.Read(ref entry.Count)));
        }

        list.Sort(static (left, right) => string.CompareOrdinal(left.Key, right.Key));
        return list;
    }

    public void Clear()
    {
        lock (_lock)
        {
            Volatile.Write(ref _entries, []);
            _ = Interlocked.Exchange(ref _total, 0);
        }
    }

    /// <summary>The code becomes a part of a field's name. A byte that has a meaning in INFO, or cannot be printed, is an underscore.</summary>
    private static ReadOnlySpan<byte> CodeOf(ReadOnlySpan<byte> text, Span<byte> code)
    {
        var length = text[..Math.Min(text.Length, CodeBytesMax)].IndexOf((byte)' ');
        for (var i = 0; i < length; i++)
        {
            code[i] = text[i] is < (byte)'!' or > (byte)'~' or (byte)':' or (byte)'#' ? (byte)'_' : text[i];
        }

        return length > 0 ? code[..length] : "ERR"u8;
    }

    private bool TryCount(ReadOnlySpan<byte> code)
    {
        foreach (var entry in Volatile.Read(ref _entries))
        {
            if (code.SequenceEqual(entry.Code))
            {
                _ = Interlocked.Increment(ref entry.Count);
                return true;
            }
        }

        return false;
    }

    private sealed class Entry(byte[] code)
    {
        public long Count;

        public byte[] Code { get; } = code;
    }
}
