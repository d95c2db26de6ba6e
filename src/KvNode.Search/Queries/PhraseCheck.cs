using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Records.Texts;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Finds a phrase in the <see cref="WordSequence"/> of documents that have all of its words.</summary>
/// <param name="words">Null stands for any word. The first one is not null.</param>
internal sealed class PhraseCheck(Field[] fields, IEnumerable<byte[]?> words)
{
    // A walk over the sequences of so many documents costs as much as the lookup of one.
    private const int DenseRatio = 6;

    private const int BytesPerStep = 512;

    private readonly uint[] _hashes = [.. words.Select(static word => word is null ? 0 : WordSequence.HashOf(word))];

    /// <param name="isInText">Decides for a document without a sequence.</param>
    public List<long> Narrow(IndexView index, List<long> candidates, Func<long, bool> isInText)
    {
        var found = new List<long>();
        var unknown = new List<long>();
        if (candidates.Count > 1 && (long)candidates.Count * DenseRatio > candidates[^1] - candidates[0])
        {
            Walk(index, candidates, found, unknown);
        }
        else
        {
            foreach (var number in index.Ahead.Records([Items.Sequence], candidates))
            {
                Decide(index, number, index.Get([Items.Sequence], number), found, unknown);
            }
        }

        found.AddRange(index.Ahead.Documents(unknown).Where(isInText));
        return Clause.SortDistinct(found);
    }

    private void Walk(IndexView index, List<long> candidates, List<long> found, List<long> unknown)
    {
        using var sequences = index.Scan([Items.Sequence], candidates[0], candidates[^1] + 1);
        var current = 0L;
        foreach (var number in candidates)
        {
            while (current < number)
            {
                index.Budget.Spend(1);
                current = sequences.MoveNext() ? Items.NumberOf(sequences.Name) : long.MaxValue;
            }

            Decide(index, number, current == number ? sequences.Value : default, found, unknown);
        }
    }

    private void Decide(IndexView index, long number, ReadOnlySpan<byte> stored, List<long> found, List<long> unknown)
    {
        if (stored.IsEmpty)
        {
            index.Budget.Add(unknown, number);
            return;
        }

        index.Budget.Spend(stored.Length / BytesPerStep);
        for (var sequence = new Packed(stored); sequence.HasMore;)
        {
            var field = sequence.Number();
            var hashes = MemoryMarshal.Cast<byte, uint>(sequence.String());
            if (IsInScope(field) && IsIn(index, hashes))
            {
                index.Budget.Add(found, number);
                return;
            }
        }
    }

    private bool IsInScope(long number)
    {
        foreach (var field in fields)
        {
            if (field.Number == number)
            {
                return true;
            }
        }

        return false;
    }

    private bool IsIn(IndexView index, ReadOnlySpan<uint> text)
    {
        while (text.IndexOf(_hashes[0]) is >= 0 and var at && text.Length - at >= _hashes.Length)
        {
            var matched = 1;
            while (matched < _hashes.Length && (_hashes[matched] == text[at + matched] || _hashes[matched] == 0))
            {
                matched++;
            }

            if (matched == _hashes.Length)
            {
                return true;
            }

            index.Budget.Spend(matched / SearchLimits.LookupSteps);
            text = text[(at + 1)..];
        }

        return false;
    }
}
