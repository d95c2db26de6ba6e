using System.Runtime.InteropServices;
using KvNode.Storage;

namespace KvNode.Search.Records.Texts;

/// <summary>Turns the postings of a segment's documents into a block for each of their common words.</summary>
/// <remarks>Most words are rare. A first pass counts the words by their hash, so that only the others need a dictionary and memory of their own.</remarks>
internal sealed class BlockBuilder
{
    private const int Counters = 1 << 15;

    private readonly List<(byte Offset, byte[] Postings)> _documents = [];
    private readonly List<ushort> _counterOfPosting = [];
    private readonly int[] _counts = new int[Counters];

    /// <summary>The numbers must ascend.</summary>
    public void Add(long number, ReadOnlySpan<byte> stored)
    {
        _documents.Add(((byte)(number % SegmentMarks.Documents), stored.ToArray()));
        for (var postings = new Packed(stored); postings.HasMore; _ = postings.String())
        {
            var counter = (ushort)(Crc32C.Of(postings.String()) % Counters);
            _counterOfPosting.Add(counter);
            _counts[counter]++;
        }
    }

    /// <returns>By the names of their postings, in ascending order.</returns>
    public List<(byte[] Word, List<byte> Block)> Build(int postingsMin)
    {
        var words = new Dictionary<byte[], (int Count, List<byte>? Block)>(KeyComparer.Instance);
        var byName = words.GetAlternateLookup<ReadOnlySpan<byte>>();
        var next = 0;
        foreach (var (offset, stored) in _documents)
        {
            for (var postings = new Packed(stored); postings.HasMore;)
            {
                var name = postings.String();
                var value = postings.String();
                if (_counts[_counterOfPosting[next++]] >= postingsMin && name[0] == Items.Word)
                {
                    ref var word = ref CollectionsMarshal.GetValueRefOrAddDefault(byName, name, out _);
                    word.Count++;
                    word.Block ??= [];
                    word.Block.Add(offset);
                    word.Block.AddString(value);
                }
            }
        }

        var common = words.Where(word => word.Value.Count >= postingsMin);
        return [.. common.OrderBy(static word => word.Key, KeyComparer.Instance).Select(static word => (word.Key, word.Value.Block!))];
    }
}
