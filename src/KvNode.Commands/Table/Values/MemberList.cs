using System.Numerics;
using System.Runtime.InteropServices;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Values;

/// <summary>Members or elements that a command gathers, with scores if there are any.</summary>
/// <remarks>All are in one array. A million arrays would hold up all clients while the garbage collector moves them.</remarks>
/// <param name="bytesMax">A list that needs more fails as a reply of that length does.</param>
/// <param name="meter">It pays for the memory and for sorting. Null: the caller bounds them.</param>
internal sealed class MemberList(int bytesMax, WorkMeter? meter = null)
{
    /// <summary>A member takes so many bytes beside its own.</summary>
    public const int EntryBytes = 16;

    // The memory of a member beside its bytes: its entry in a list that doubles, and its index and distance in the caller's order.
    private const int HeldBytes = 3 * EntryBytes;

    // A comparison takes so many steps, and one more for so many bytes.
    private const int CompareSteps = 4;
    private const int BytesPerStep = 128;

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
            var size = (int)Math.Min(bytesMax, Math.Max(2L * _bytes.Length, _length + (long)member.Length));

            // The shorter array counts on: the garbage collector may free it much later.
            meter?.Hold(size);
            Array.Resize(ref _bytes, size);
        }

        meter?.Hold(HeldBytes);
        member.CopyTo(_bytes.AsSpan(_length));
        _entries.Add(new Entry(_length, member.Length, score));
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
    public void SortByScore()
    {
        PayForSorting();
        _entries.Sort((left, right) =>
            left.Score.CompareTo(right.Score) is var order and not 0 ? order : BytesOf(left).SequenceCompareTo(BytesOf(right)));
    }

    /// <summary>Charges a sort before it begins. The number of its comparisons depends on the runtime, and so must not count.</summary>
    public void PayForSorting() => meter?.Compute(StepsToOrder(Count, Count, _length));

    /// <summary>The steps for the meter to find the place of members with so many bytes together, each among so many others.</summary>
    public static long StepsToOrder(int among, long members, long bytes) => ((members * CompareSteps) + (bytes / BytesPerStep)) * BitOperations.Log2((uint)among);

    private ReadOnlySpan<byte> BytesOf(Entry entry) => _bytes.AsSpan(entry.Offset, entry.Length);

    private readonly record struct Entry(int Offset, int Length, double Score);
}
