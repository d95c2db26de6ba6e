using System.Runtime.InteropServices;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records.Statistics;

/// <summary>The counts of tags, words and stems that a change of one document raises or lowers. One thread at a time.</summary>
/// <remarks>A stem's count is the sum of its forms' counts, less a stored surplus. Most documents have one form of a stem, and leave the surplus alone.</remarks>
internal sealed class CountChanges
{
    // The memory of a larger document is given back.
    private const int KeptTerms = 2048;
    private const int KeptBytes = 64 * 1024;

    private readonly List<byte> _names = [];
    private readonly List<(int End, int Change)> _changes = [];
    private readonly Dictionary<byte[], (long FrequencyBefore, long Frequency, int AddedForms)> _stems = new(KeyComparer.Instance);

    public int Count => _changes.Count;

    /// <summary>Appends the name of the record that has a term's count.</summary>
    /// <param name="posting">The name of the term's postings, without a number. Empty: the record is the stem's surplus.</param>
    /// <param name="stem">Null for a tag, and for a word that is its own stem.</param>
    public static void AddName(List<byte> target, ReadOnlySpan<byte> posting, byte[]? stem)
    {
        if (stem is null)
        {
            target.Add(Items.Count);
        }
        else
        {
            target.Add(Items.Forms);
            target.AddRange(stem.AsSpan());
            target.Add(0);
        }

        target.AddRange(posting);
    }

    public ReadOnlySpan<byte> NameAt(int index)
    {
        var start = index == 0 ? 0 : _changes[index - 1].End;
        return _names.AsSpan()[start.._changes[index].End];
    }

    public int ChangeAt(int index) => _changes[index].Change;

    /// <returns>The norms of the new postings.</returns>
    public Norms Find(Schema schema, PostingPairs postings)
    {
        Clear();
        var length = 0L;
        var frequencyMax = 0L;
        while (postings.MoveNext())
        {
            if (postings.Name[0] == Items.Tag)
            {
                Add(postings.Name, stem: null, postings.Change);
            }
            else if (postings.Name[0] == Items.Word)
            {
                var frequency = AddWord(schema, postings);
                length += frequency;
                frequencyMax = Math.Max(frequencyMax, frequency);
            }
        }

        foreach (var (stem, sums) in _stems)
        {
            var addedDocuments = Math.Sign(sums.Frequency) - Math.Sign(sums.FrequencyBefore);
            Add(posting: default, stem, sums.AddedForms - addedDocuments);
            frequencyMax = Math.Max(frequencyMax, sums.Frequency);
        }

        return new Norms(uint.CreateSaturating(length), uint.CreateSaturating(frequencyMax));
    }

    private void Clear()
    {
        _names.Clear();
        _changes.Clear();
        _stems.Clear();
        _names.Capacity = Math.Min(_names.Capacity, KeptBytes);
        _changes.Capacity = Math.Min(_changes.Capacity, KeptTerms);
        _stems.TrimExcess(KeptTerms);
    }

    /// <returns>The word's new frequency.</returns>
    private long AddWord(Schema schema, in PostingPairs word)
    {
        var after = WordPosting.Read(schema, word.NewValue);
        var stem = Stems.Of(schema.Language, word.Name[1..^1]);
        Add(word.Name, stem, word.Change);
        if (stem is not null)
        {
            ref var sums = ref CollectionsMarshal.GetValueRefOrAddDefault(_stems, stem, out _);
            sums.FrequencyBefore += WordPosting.Read(schema, word.OldValue).StemFrequency;
            sums.Frequency += after.StemFrequency;
            sums.AddedForms += word.Change;
        }

        return after.Frequency;
    }

    private void Add(ReadOnlySpan<byte> posting, byte[]? stem, int change)
    {
        if (change != 0)
        {
            AddName(_names, posting, stem);
            _changes.Add((_names.Count, change));
        }
    }
}
