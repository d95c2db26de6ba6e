using System.Runtime.InteropServices;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>Members or elements that a command gathers, with scores if there are any.</summary>
/// <remarks>All are in one array. A million arrays would hold up all clients while the garbage collector moves them.</remarks>
/// <param name="bytesMax">A list that needs more fails as a reply of that length does.</param>
internal sealed class MemberList(int bytesMax)
{
    /// <summary>A member takes so many bytes beside its own.</summary>
    public const int EntryBytes = 16;

    private readonly List<Entry> _entries = [];
    private byte[] _bytes = [];
    private int _length;

    public int Count => _entries.Count;

    public ReadOnlySpan<byte> this[int index] => BytesOf(_entries[index]);

    public double ScoreOf(int index) => _entries[index].Score;

    public bool HasRoomFor(ReadOnlySpan<byte> member) => _length + (long)member.Length + ((_entries.Count + 1L) * EntryBytes) <= bytesMax;

    public void Add(ReadOnlySpan<byte> member, double score = 0)
    {
        if (!HasRoomFor(member))
        {
            throw new ReplyTooLargeException(bytesMax);
        }

        if (_bytes.Length - _length < member.Length)
        {
            Array.Resize(ref _bytes, (int)Math.Min(Array.MaxLength, Math.Max(2L * _bytes.Length, _length + (long)member.Length)));
        }

        member.CopyTo(_bytes.AsSpan(_length));
        _entries.Add(new Entry(_entries.Count, _length, member.Length, score));
        _length += member.Length;
    }

    public void Clear()
    {
        _entries.Clear();
        _length = 0;
    }

    /// <summary>Looks at all of them: for a short list.</summary>
    public bool Has(ReadOnlySpan<byte> member)
    {
        foreach (var entry in _entries)
        {
            if (BytesOf(entry).SequenceEqual(member))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Makes one of all entries of a member, in the order in which they were added.</summary>
    public void Merge(Func<double, double, double> aggregate)
    {
        _entries.Sort((left, right) => BytesOf(left).SequenceCompareTo(BytesOf(right)) is var order and not 0 ? order : left.Order - right.Order);
        var entries = CollectionsMarshal.AsSpan(_entries);
        var merged = 0;
        for (var i = 1; i < entries.Length; i++)
        {
            if (BytesOf(entries[i]).SequenceEqual(BytesOf(entries[merged])))
            {
                entries[merged] = entries[merged] with { Score = aggregate(entries[merged].Score, entries[i].Score) };
            }
            else
            {
                entries[++merged] = entries[i];
            }
        }

        if (_entries.Count > 0)
        {
            _entries.RemoveRange(merged + 1, _entries.Count - merged - 1);
        }
    }

    /// <summary>Gives each order of the members the same chance.</summary>
    public void Shuffle(ref SeededRandom random)
    {
        var entries = CollectionsMarshal.AsSpan(_entries);
        for (var i = entries.Length - 1; i > 0; i--)
        {
            var other = random.Next(i + 1);
            (entries[i], entries[other]) = (entries[other], entries[i]);
        }
    }

    /// <summary>Brings members into the order of a sorted set.</summary>
    public void SortByScore() => _entries.Sort((left, right) =>
        left.Score.CompareTo(right.Score) is var order and not 0 ? order : BytesOf(left).SequenceCompareTo(BytesOf(right)));

    private ReadOnlySpan<byte> BytesOf(Entry entry) => _bytes.AsSpan(entry.Offset, entry.Length);

    private readonly record struct Entry(int Order, int Offset, int Length, double Score);
}
