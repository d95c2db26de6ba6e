using System.IO.Hashing;
using System.Numerics;
using KvNode.Storage;

namespace KvNode.Commands.Stats;

/// <summary>When or how often clients have used keys, for the eviction policies. No value depends on it.</summary>
/// <remarks>It has a word of 8 bytes for each key, as far as the node's memory allows. It has no lock: a race loses one use. Any thread.</remarks>
/// <param name="words">The first size; a power of two.</param>
/// <param name="hasReads">Called when <see cref="Reads"/> has something to report.</param>
internal sealed class KeyUses(bool countsFrequency, int words = CommandLimits.KeyUsesWordsMin, Action? hasReads = null)
{
    /// <summary>All frequencies are halved after so many uses for each key. So their age is measured by the cache's own pace.</summary>
    private const int UsesOfAging = 16;

    // A FrequencySketch, or a RecencyTable.
    private ulong[] _words = new ulong[words];
    private long _usesSinceAging;
    private int _isMaintaining;
    private int _agings;

    // Without writes the revision stands still. The seconds for which it has been this one then order the reads.
    private long _stillRevision;
    private int _stillSeconds;

    /// <summary>LFU; else LRU.</summary>
    public bool CountsFrequency => countsFrequency;

    /// <summary>The uses that only this node has seen.</summary>
    public ReadLog Reads { get; } = new(hasReads);

    /// <summary>The frequencies have been halved so often.</summary>
    public int Agings => Volatile.Read(ref _agings);

    public long Bytes => (long)_words.Length * sizeof(ulong);

    public static ulong HashOf(int database, ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key, database);

    /// <summary>Notes a use of a key in the view's selected database.</summary>
    public void Note(KeyspaceView view, ReadOnlySpan<byte> key) => Note(view, HashOf(view.Database, key));

    /// <summary>Notes a use that only this node sees.</summary>
    public void NoteLocal(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var hash = HashOf(view.Database, key);
        Note(view, hash);
        Reads.Add(hash);
    }

    /// <summary>Counts another node's reads as uses at this moment.</summary>
    /// <param name="argument">Of a <see cref="ReadLog.Report"/>.</param>
    public void AddReport(Store store, ReadOnlySpan<byte> argument)
    {
        using var view = store.OpenView();
        for (var position = 0; ReadLog.TryRead(argument, position, out var hash, out var reads); position++)
        {
            for (var left = countsFrequency ? reads : 1; left > 0; left--)
            {
                Note(view, hash);
            }
        }
    }

    /// <summary>Forgets all uses. A stamp has too few bits to tell its age after a jump of the revision.</summary>
    public void Clear() => Array.Clear(_words);

    /// <summary>Grows with the keys, and ages the frequencies. Once a second.</summary>
    public void Maintain(Store store, long bytesMax)
    {
        if (Interlocked.Exchange(ref _isMaintaining, 1) != 0)
        {
            return;
        }

        try
        {
            var (keys, revision) = Measure(store);
            _stillSeconds = revision == _stillRevision ? Math.Min(_stillSeconds + 1, RecencyTable.TickMax - 2) : 0;
            _stillRevision = revision;
            Grow(Math.Min((long)BitOperations.RoundUpToPowerOf2((ulong)keys), 1L << BitOperations.Log2((ulong)bytesMax / sizeof(ulong))));
            if (countsFrequency && _usesSinceAging >= UsesOfAging * Math.Max(keys, CommandLimits.KeyUsesAgingKeysMin))
            {
                _usesSinceAging = 0;
                FrequencySketch.Halve(_words, _agings);
                _ = Interlocked.Increment(ref _agings);
            }
        }
        finally
        {
            Volatile.Write(ref _isMaintaining, 0);
        }
    }

    /// <summary>LRU: the moment of the key's last use. LFU: the number of its uses, and then its last write.</summary>
    /// <param name="revision">The key's own.</param>
    public KeyWorth WorthOf(KeyspaceView view, int database, ReadOnlySpan<byte> key, long revision = 0)
    {
        var hash = HashOf(database, key);
        return countsFrequency ? new KeyWorth(FrequencySketch.UsesOf(_words, hash), revision)
            : RecencyTable.LastReadOf(_words, hash, view.Revision) is var read && read.Major >= revision ? read
            : new KeyWorth(revision, 0);
    }

    private static (long Keys, long Revision) Measure(Store store)
    {
        using var view = store.OpenView();
        return (view.KeysAtMost, view.Revision);
    }

    private void Note(KeyspaceView view, ulong hash)
    {
        if (countsFrequency)
        {
            FrequencySketch.Add(_words, hash);
            _usesSinceAging++;
        }
        else
        {
            RecencyTable.Add(_words, hash, view.Revision, view.Revision == _stillRevision ? 2 + _stillSeconds : 1);
        }
    }

    /// <summary>The lowest bits of a hash choose its words. So each key finds its uses again in copies of the smaller table.</summary>
    private void Grow(long length)
    {
        if (length > _words.Length)
        {
            var larger = GC.AllocateUninitializedArray<ulong>((int)length);
            for (var at = 0; at < larger.Length; at += _words.Length)
            {
                _words.CopyTo(larger, at);
            }

            _words = larger;
        }
    }
}
