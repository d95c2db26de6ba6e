using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Parts of the data file that somebody needs and that are not in memory. The disk reads them all at the same time.</summary>
/// <remarks>One thread at a time. It may outlive the view that filled it.</remarks>
public sealed class ColdPages
{
    /// <summary>So many reads keep a disk busy. More would only stand before the reads of other clients.</summary>
    public const int ReadsMax = 64;

    /// <summary>A lookup finds one cold page after the other on its way down a tree, and one record may lead to the next. After so many rounds of reads,
    /// more of them are not worth it: the pages are evicted as fast as they come, or the walk is long.</summary>
    public const int RoundsMax = 20;

    private const int InFlightMax = 4 * ReadsMax;

    private readonly List<(long Offset, long Bytes)> _parts = [];
    private MappedFile? _file;

    /// <summary>Reads that the disk has to make. Neighbors in the file share one.</summary>
    public int Count => _parts.Count;

    /// <summary>The size of all parts; some may count twice.</summary>
    public long Bytes { get; private set; }

    /// <summary>The reads of all calls of <see cref="Fetch"/>.</summary>
    public long Fetched { get; private set; }

    internal bool KeepsDiskBusy => StepSize.CostOf(Count, Bytes) >= ReadsMax;

    /// <summary>All parts are in memory by now.</summary>
    public unsafe bool HaveArrived
    {
        get
        {
            foreach (var (offset, bytes) in _parts)
            {
                if (!_file!.IsCached(_file.Start + offset, bytes))
                {
                    return false;
                }
            }

            return true;
        }
    }

    /// <summary>Gives the reads to the disk.</summary>
    public void StartReading()
    {
        foreach (var (offset, bytes) in _parts)
        {
            _file!.StartReading(offset, bytes);
        }
    }

    /// <summary>Blocks until the disk has answered what <see cref="StartReading"/> gave it.</summary>
    public void Wait()
    {
        foreach (var (offset, bytes) in _parts)
        {
            _file!.WaitFor(offset, bytes);
        }
    }

    public void Clear()
    {
        _parts.Clear();
        Bytes = 0;
        _file = null;
    }

    /// <summary>Adds all parts to another list, and clears this one.</summary>
    public void MoveTo(ColdPages target)
    {
        foreach (var (offset, bytes) in _parts)
        {
            target.Add(_file!, offset, bytes);
        }

        Clear();
    }

    /// <summary>The condition of a loop that looks keys up until they lack no page. It reads what the round before has noted, and waits for it.</summary>
    /// <param name="round">Counted from 0.</param>
    public bool BeginRound(int round)
    {
        var isAny = Count > 0;
        Fetch();
        return round == 0 || (isAny && round < RoundsMax);
    }

    /// <summary>Reads all parts, waits for them, and clears the list.</summary>
    public void Fetch()
    {
        for (var (started, waited) = (0, 0); waited < _parts.Count; waited++)
        {
            for (; started < Math.Min(waited + InFlightMax, _parts.Count); started++)
            {
                _file!.StartReading(_parts[started].Offset, _parts[started].Bytes);
            }

            _file!.WaitFor(_parts[waited].Offset, _parts[waited].Bytes);
        }

        Fetched += Count;
        Clear();
    }

    internal void Add(MappedFile file, long offset, long bytes)
    {
        if (!ReferenceEquals(file, _file))
        {
            Clear();
            _file = file;
        }

        Bytes += bytes;
        if (_parts.Count > 0 && _parts[^1] is var last && offset <= last.Offset + last.Bytes && last.Offset <= offset + bytes)
        {
            var first = Math.Min(offset, last.Offset);
            _parts[^1] = (first, Math.Max(offset + bytes, last.Offset + last.Bytes) - first);
        }
        else
        {
            _parts.Add((offset, bytes));
        }
    }
}

/// <summary>A walk takes too long for a thread that others wait for. It has passed <see cref="KeyspaceView.DeletedItemsMax"/> deleted items, which
/// leave the write buffer with the next flush.</summary>
public class LongWalkException(string message = "a walk passes too many deleted items") : Exception(message);

/// <summary>A view that must not wait for the disk needs a page that is not in memory. The page stands in its <see cref="ColdPages"/>.</summary>
public sealed class ColdPageException() : LongWalkException("a page is not in memory");
