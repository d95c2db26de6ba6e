using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The outline of a log: where its terms begin and end, and their names. Two members compare outlines to see whether they have one history. That fails
/// only after a majority has gone back in time, and has then committed other entries in the place of those that it has lost.
/// </summary>
/// <remarks>ON THE WIRE: the fields in the order of <see cref="Write"/>. An outline has only the newest terms, and a missing one is no mismatch.</remarks>
/// <param name="Commit">The entries up to this index are committed.</param>
/// <param name="Entries">Some entries of the log, in no order. They may be older than its first segment.</param>
internal sealed record LogHistory(ulong Commit, IReadOnlyList<EntryId> Entries, IReadOnlyList<TermName> Names)
{
    private const int TermsMax = 64;

    public static LogHistory Empty { get; } = new(0, [], []);

    /// <summary>Raft thread.</summary>
    /// <param name="applied">The names of the terms whose first entries are applied.</param>
    public static LogHistory Of(RaftCore core, IReadOnlyList<TermName> applied)
    {
        var log = core.Log;
        List<EntryId> entries = [EntryAt(log, core.Commit)];
        List<TermName> names = [.. applied];
        var last = log.Last;
        for (var terms = 0; terms < TermsMax; terms++)
        {
            var first = FirstOfTerm(log, last);
            entries.AddRange([first, last]);
            if (first.Index > core.Applied && first.Index >= log.FirstInMemory && TermName.In(log.At(first.Index)) is { } name)
            {
                names.Add(name);
            }

            if (first == log.BeforeFirst)
            {
                break;
            }

            last = EntryAt(log, first.Index - 1);
        }

        return new LogHistory(core.Commit, entries, names);
    }

    public static LogHistory Read(ref CoreReader reader)
    {
        var commit = reader.Number();
        var entries = new EntryId[reader.Count(bytesEach: 2 * sizeof(ulong))];
        for (var i = 0; i < entries.Length; i++)
        {
            entries[i] = reader.Entry();
        }

        return new LogHistory(commit, entries, TermName.Read(ref reader));
    }

    /// <summary>The two logs are of two histories. Neither can become the other without losing entries that may be acknowledged.</summary>
    public bool IsForkOf(LogHistory other) => NamesDifferFrom(other) || Disagree(Known(Commit), other.Known(other.Commit));

    /// <summary>Both have a term of the same number, with different names.</summary>
    public bool NamesDifferFrom(LogHistory other)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.IgnoresTermNames))
        {
            return false;
        }
#endif
        return Names.Any(name => other.Names.Any(theirs => theirs.First.Term == name.First.Term && theirs != name));
    }

    /// <summary>This log, committed or not, has another entry where the other one has committed. A deposed leader's log may, but no elected one's.</summary>
    public bool Contradicts(LogHistory committed) => Disagree(Known(ulong.MaxValue), committed.Known(committed.Commit));

    public void Write(CoreWriter writer)
    {
        writer.Number(Commit);
        writer.Count(Entries.Count);
        foreach (var entry in Entries)
        {
            writer.Entry(entry);
        }

        TermName.Write(writer, Names);
    }

    /// <summary>Terms never fall within one log. So two entries cannot be in the same log if the one with the higher term does not come later.</summary>
    private static bool Disagree(List<EntryId> ours, List<EntryId> theirs) =>
        ours.Exists(one => theirs.Exists(other => IsOutOfOrder(one, other) || IsOutOfOrder(other, one)));

    private static bool IsOutOfOrder(EntryId one, EntryId other) => one.Term > other.Term && one.Index <= other.Index;

    private static EntryId EntryAt(RaftLog log, ulong index)
    {
        Invariant.Check(log.TryTerm(index, out var term));
        return new EntryId(term, index);
    }

    /// <summary>The oldest entry of that entry's term that the log knows. A binary search, because a term may have millions.</summary>
    private static EntryId FirstOfTerm(RaftLog log, EntryId last)
    {
        var low = log.BeforeFirst.Index;
        var high = last.Index;
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            if (EntryAt(log, middle).Term < last.Term)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return new EntryId(last.Term, low);
    }

    private List<EntryId> Known(ulong throughIndex) =>
    [
        .. Entries.Concat(Names.Select(static name => name.First)).Concat(Names.Select(static name => name.Previous))
            .Where(entry => entry.Term != 0 && entry.Index <= throughIndex),
    ];
}
