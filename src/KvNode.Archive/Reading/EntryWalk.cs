using KvNode.Archive.Format;
using KvNode.Archive.Stores;
using KvNode.Raft;

namespace KvNode.Archive.Reading;

/// <summary>Goes through segments by index. It hands out an entry only when all segments that have it agree. An entry's payload stays valid.</summary>
/// <param name="segments">By first index.</param>
internal sealed class EntryWalk(IObjectStore store, List<Segment> segments, ulong first, ulong last)
{
    // The segments that have the present index.
    private readonly List<SegmentContent> _open = [];
    private int _next;

    // The entry before the present index, and the object that told it.
    private (EntryId Id, string Name)? _before;

    public FullBackup? After { get; init; }

    /// <summary>A missing entry is an error.</summary>
    public bool NeedsAll { get; init; }

    public IEnumerable<LoggedEntry> Run()
    {
        using var ahead = new ReadAhead(
            store, segments.Where(segment => segment.Last >= first && segment.First <= last).Select(static segment => new StoredObject(segment.Name, segment.Bytes)));
        _open.Clear();
        (_next, _before) = (0, After is null ? null : (After.Position, After.Name));
        for (var index = first; index <= last; index++)
        {
            MoveTo(index, ahead);
            if (_open.Count > 0)
            {
                yield return Agreed(index);
            }
            else if (NeedsAll)
            {
                throw new InvalidDataException($"{store.Location} lacks the segment with entry {index}");
            }
            else if (_next == segments.Count)
            {
                yield break;
            }
            else
            {
                (index, _before) = (segments[_next].First - 1, null);
            }
        }
    }

    private void MoveTo(ulong index, ReadAhead ahead)
    {
        for (var i = _open.Count - 1; i >= 0; i--)
        {
            if (_open[i].Segment.Last < index)
            {
                _open.RemoveAt(i);
            }
        }

        for (; _next < segments.Count && segments[_next].First <= index; _next++)
        {
            if (segments[_next].Last >= index)
            {
                _open.Add(segments[_next].Read(ahead));
                if (_before is var (id, name) && _open[^1].TermAt(id.Index) != id.Term)
                {
                    throw Disagreement(id.Index, name, _open[^1]);
                }
            }
        }
    }

    private LoggedEntry Agreed(ulong index)
    {
        var entry = _open[0].At(index);
        for (var i = 1; i < _open.Count; i++)
        {
            var other = _open[i].At(index);
            if (other.Id != entry.Id || other.Kind != entry.Kind || !other.Payload.Span.SequenceEqual(entry.Payload.Span))
            {
                throw Disagreement(index, _open[0].Name, _open[i]);
            }
        }

        _before = (entry.Id, _open[0].Name);
        return entry;
    }

    private InvalidDataException Disagreement(ulong index, string name, SegmentContent other) =>
        new($"{store.Location}/{name} and {other.Name} disagree about entry {index}");
}
