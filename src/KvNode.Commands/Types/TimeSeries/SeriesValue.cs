using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The time series at a key. It stores samples and settings, and knows neither policies nor rules. Dispose it: that writes the key.</summary>
/// <remarks>PERSISTED. The metadata is a <see cref="SeriesHead"/>.
/// <code>
/// a  'l'                               -> SeriesLabels; absent without labels
/// a  'o'                               -> SeriesOptions; absent with the defaults
/// a  'r'                               -> SeriesLinks; absent without rules and a source
/// b  time of the first sample 8, big-endian -> samples, by SampleCoder
/// </code></remarks>
internal ref struct SeriesValue(KeyspaceView view, ReadOnlySpan<byte> key) : ICollectionValue
{
    public const byte SettingKind = (byte)'a';
    public const byte BlockKind = (byte)'b';
    public const byte LabelsName = (byte)'l';
    public const byte OptionsName = (byte)'o';
    public const byte LinksName = (byte)'r';

    /// <summary>A block takes no further sample at this length. It is a part of the log's meaning.</summary>
    public const int BlockBytes = 512;

    /// <summary>Room for the bytes of a block, and for its samples.</summary>
    public const int BlockRoom = BlockBytes + (2 * SampleCoder.SampleBytesMax);

    private Collection _items = new(view, key, SeriesType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly KeyspaceView View => _items.View;

    public readonly ReadOnlySpan<byte> Key => _items.Key;

    /// <summary>Takes the commands that repeat a change at replicas; null while there are none.</summary>
    public readonly ICommandSink? Changes => _items.Changes;

    [UnscopedRef]
    public ref readonly SeriesHead Head => ref MemoryMarshal.AsRef<SeriesHead>(_items.Metadata);

    public readonly ReadOnlySpan<byte> Labels => Setting(LabelsName);

    public readonly ReadOnlySpan<byte> Links => Setting(LinksName);

    public readonly SeriesOptions Options => MemoryMarshal.TryRead<SeriesOptions>(Setting(OptionsName), out var options) ? options : SeriesOptions.Default;

    /// <summary>The number of blocks, with the open one.</summary>
    public long Blocks
    {
        get
        {
            var blocks = _items.Items;
            foreach (var name in (ReadOnlySpan<byte>)[LabelsName, LinksName, OptionsName])
            {
                if (!Setting(name).IsEmpty)
                {
                    blocks--;
                }
            }

            var isOnlyInHead = Head.Count > 0 && Head.OpenBytes == 0;
            return isOnlyInHead ? blocks + 1 : blocks;
        }
    }

    public static long TimeOf(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadInt64BigEndian(name);

    /// <summary>The head, for a change. It makes the series if that is absent.</summary>
    [UnscopedRef]
    public ref SeriesHead Edit()
    {
        _items.Create();
        _items.Touch();
        return ref MemoryMarshal.AsRef<SeriesHead>(_items.Metadata);
    }

    public void SetLabels(scoped ReadOnlySpan<byte> labels) => PutSetting(LabelsName, labels);

    public void SetOptions(SeriesOptions options)
    {
        Edit().Set(SeriesFlags.Ignores, options.Ignores);
        PutSetting(OptionsName, options == SeriesOptions.Default ? default : MemoryMarshal.AsBytes(new ReadOnlySpan<SeriesOptions>(in options)));
    }

    public void SetLinks(scoped ReadOnlySpan<byte> links)
    {
        Edit().Set(SeriesFlags.HasSource, SeriesLinks.TryGetSource(links, out _));
        Edit().Set(SeriesFlags.HasRules, new RuleWalk(links).MoveNext());
        PutSetting(LinksName, links);
    }

    /// <summary>Walks the samples within the retention from one time to another, both included. No change of the series may follow during the walk.</summary>
    public SampleCursor Scan(long from, long to, bool isReverse = false) => ScanStored(Math.Max(from, Head.Cutoff), to, isReverse);

    /// <summary>The same with the samples beyond the retention.</summary>
    public SampleCursor ScanStored(long from, long to, bool isReverse = false)
    {
        var openTime = Head.OpenTime;
        var hasAny = Head.Count > 0 && from <= to && from <= Head.Last.Time;
        var open = hasAny && to >= openTime ? OpenBlock(Head, stackalloc byte[BlockRoom]).ToArray() : null;
        var closed = hasAny && from < openTime ? ScanClosed(from, to, isReverse) : null;
        return new SampleCursor(closed, openTime, open, (from, to), isReverse, _items.Meter);
    }

    /// <summary>Walks the closed blocks that may have samples of a range. The caller has checked that the range begins before the open block.</summary>
    public ItemCursor ScanClosed(long from, long to, bool isReverse = false) =>
        ScanBlocks(from == 0 ? 0 : BlockAt(from), Math.Min(to, Head.OpenTime - 1), isReverse);

    /// <summary>The nearest sample within the retention that is not after a time, or not before it.</summary>
    public Sample? Nearest(long time, bool isBefore)
    {
        using var samples = isBefore ? Scan(0, time, isReverse: true) : Scan(time, long.MaxValue);
        return samples.Next() is [var first, ..] ? first : null;
    }

    /// <summary>As <see cref="Nearest"/>, but it passes over NaNs.</summary>
    public Sample? NearestNumber(long time, bool isBefore)
    {
        using var samples = isBefore ? Scan(0, time, isReverse: true) : Scan(time, long.MaxValue);
        while (samples.Next() is { Count: > 0 } run)
        {
            foreach (var sample in run)
            {
                if (sample.IsNumber)
                {
                    return sample;
                }
            }
        }

        return null;
    }

    /// <summary>Names the items of the labels, the options and the links.</summary>
    /// <returns>True when they are in memory.</returns>
    public readonly bool WarmSettings()
    {
        var areCached = true;
        foreach (var name in (ReadOnlySpan<byte>)[LabelsName, OptionsName, LinksName])
        {
            areCached &= _items.Warm(SettingKind, [name]);
        }

        return areCached;
    }

    /// <summary>Names the blocks that a change from one time to another reads: the open one, those of the range, and two on each side.</summary>
    public void WarmBlocks(long from, long to)
    {
        const int Neighbors = 2;
        if (Head.Count > 0)
        {
            _ = _items.Warm(BlockKind, Name(Head.OpenTime, stackalloc byte[sizeof(long)]));
        }

        if (Head.Count > 0 && from <= Math.Min(to, Head.Last.Time))
        {
            to = Math.Min(to, Head.OpenTime);
            ScanBlocks(0, Math.Min(from, to), isReverse: true).Warm(Neighbors);
            ScanBlocks(from, to, isReverse: false).Warm();
            ScanBlocks(to, Head.OpenTime, isReverse: false).Warm(Neighbors);
        }
    }

    /// <summary>Adds a sample that is newer than all others.</summary>
    public void Append(Sample sample)
    {
        ref var head = ref Edit();
        if (head.Count == 0 || head.OpenBytes + head.TailBytes >= BlockBytes)
        {
            StoreTail();
            Reopen(sample.Time);
        }

        Span<byte> bytes = stackalloc byte[SampleCoder.SampleBytesMax];
        AddToTail(bytes[..head.Coder.Append(sample, bytes)]);
        head.Count++;
    }

    /// <summary>Adds or replaces a sample that is not newer than the last one. That costs one block, or mostly only the head for the last sample.</summary>
    public void Put(Sample sample)
    {
        if (sample.Time == Head.Last.Time && TryReplaceInTail(sample.Value))
        {
            return;
        }

        Span<Sample> samples = stackalloc Sample[BlockRoom];
        var blockTime = sample.Time >= Head.OpenTime ? Head.OpenTime : BlockAt(sample.Time);
        var count = Load(blockTime, samples);
        var at = SampleCursor.CountBefore(samples[..count], sample.Time);
        var isNew = at == count || samples[at].Time != sample.Time;
        samples[at..count].CopyTo(samples[(isNew ? at + 1 : at)..]);
        samples[at] = sample;
        Replace(blockTime, count, samples[..(isNew ? count + 1 : count)]);
    }

    /// <summary>Removes the stored samples from one time to another, both included.</summary>
    /// <param name="blocksMax">It ends after so many blocks, and sets <see cref="SeriesFlags.IsTrimming"/>.</param>
    /// <returns>Their number.</returns>
    public long Remove(long from, long to, int blocksMax = int.MaxValue)
    {
        var before = Head.Count;
        if (before == 0 || from > to)
        {
            return 0;
        }

        Span<Sample> samples = stackalloc Sample[BlockRoom];
        if (from < Head.OpenTime)
        {
            using var blocks = ScanClosed(from, to);
            while (blocks.MoveNext())
            {
                if (blocksMax-- == 0)
                {
                    Edit().Set(SeriesFlags.IsTrimming, isOn: true);
                    return before - Head.Count;
                }

                RemoveIn(TimeOf(blocks.Name), from, to, samples);
            }
        }

        if (to >= Head.OpenTime)
        {
            RemoveIn(Head.OpenTime, from, to, samples);
        }

        return before - Head.Count;
    }

    public void Dispose() => _items.Save();

    private static ReadOnlySpan<byte> Name(long time, Span<byte> name)
    {
        BinaryPrimitives.WriteInt64BigEndian(name, time);
        return name;
    }

    private readonly ReadOnlySpan<byte> Setting(byte name) => _items.TryGet(SettingKind, [name], out var value) ? value : default;

    private void PutSetting(byte name, scoped ReadOnlySpan<byte> value) =>
        _ = value.IsEmpty ? _items.Delete(SettingKind, [name]) : _items.Put(SettingKind, [name], value);

    private readonly ItemCursor ScanBlocks(long first, long last, bool isReverse) => _items.Scan(BlockKind, new KeyRange
    {
        Start = Name(first, stackalloc byte[sizeof(long)]),
        End = Name(Math.Max(first, last + 1), stackalloc byte[sizeof(long)]),
        HasEnd = true,
        Descending = isReverse,
    });

    /// <summary>The block to which a time before the open block belongs. A time before all samples belongs to the first.</summary>
    private long BlockAt(long time)
    {
        using (var earlier = ScanBlocks(0, time, isReverse: true))
        {
            if (earlier.MoveNext())
            {
                return TimeOf(earlier.Name);
            }
        }

        using var later = ScanBlocks(time, Head.OpenTime - 1, isReverse: false);
        return later.MoveNext() ? TimeOf(later.Name) : Head.OpenTime;
    }

    private readonly ReadOnlySpan<byte> StoredBlock(long time) => _items.TryGet(BlockKind, Name(time, stackalloc byte[sizeof(long)]), out var block) ? block : default;

    private readonly Span<byte> OpenBlock(scoped in SeriesHead head, Span<byte> room)
    {
        (head.OpenBytes > 0 ? StoredBlock(head.OpenTime) : default).CopyTo(room);
        head.Tail[..head.TailBytes].CopyTo(room[head.OpenBytes..]);
        return room[..(head.OpenBytes + head.TailBytes)];
    }

    private int Load(long blockTime, scoped Span<Sample> samples)
    {
        var head = Head;
        var count = SampleCoder.Decode(blockTime, blockTime == head.OpenTime ? OpenBlock(head, stackalloc byte[BlockRoom]) : StoredBlock(blockTime), samples);
        _items.Meter.Compute(count);
        return count;
    }

    private bool TryReplaceInTail(double value)
    {
        if (Head.TailBytes == 0)
        {
            return false;
        }

        ref var head = ref Edit();
        Span<byte> bytes = stackalloc byte[SampleCoder.SampleBytesMax];
        var length = head.Coder.ReplaceLast(value, head.Tail[..head.TailBytes], bytes, out var kept);
        if (length == 0)
        {
            return false;
        }

        head.TailBytes = (byte)kept;
        AddToTail(bytes[..length]);
        return true;
    }

    /// <summary>Adds the bytes of one sample to the open block. The caller has called <see cref="Edit"/>.</summary>
    private void AddToTail(scoped ReadOnlySpan<byte> bytes)
    {
        ref var head = ref MemoryMarshal.AsRef<SeriesHead>(_items.Metadata);
        if (head.TailBytes + bytes.Length > SeriesHead.TailBytesMax)
        {
            StoreTail();
        }

        bytes.CopyTo(head.Tail[head.TailBytes..]);
        head.TailBytes += (byte)bytes.Length;
    }

    private void StoreTail()
    {
        var head = Head;
        if (head.TailBytes > 0)
        {
            var block = OpenBlock(head, stackalloc byte[BlockRoom]);
            _items.Put(BlockKind, Name(head.OpenTime, stackalloc byte[sizeof(long)]), block, isNew: head.OpenBytes == 0);
            Edit().OpenBytes = (ushort)block.Length;
            Edit().TailBytes = 0;
        }
    }

    /// <summary>Begins an empty open block.</summary>
    private void Reopen(long time)
    {
        ref var head = ref Edit();
        head.OpenTime = time;
        head.Coder = SampleCoder.At(time);
        head.OpenBytes = 0;
        head.TailBytes = 0;
        head.Tail = default;
    }

    private void RemoveIn(long blockTime, long from, long to, scoped Span<Sample> samples)
    {
        var count = Load(blockTime, samples);
        var first = SampleCursor.CountBefore(samples[..count], from);
        var end = to == long.MaxValue ? count : SampleCursor.CountBefore(samples[..count], to + 1);
        if (first == end)
        {
            return;
        }

        samples[end..count].CopyTo(samples[first..]);
        var wasOpen = blockTime == Head.OpenTime;
        Replace(blockTime, count, samples[..(count - end + first)]);
        if (wasOpen && end - first == count && Head.Count > 0)
        {
            // The block before becomes the open one. Coding it anew gives the state behind its last sample.
            using (var earlier = ScanBlocks(0, blockTime - 1, isReverse: true))
            {
                _ = earlier.MoveNext();
                Edit().OpenTime = TimeOf(earlier.Name);
                Edit().OpenBytes = (ushort)earlier.ValueLength;
            }

            count = Load(Head.OpenTime, samples);
            Replace(Head.OpenTime, count, samples[..count]);
        }
    }

    /// <summary>Gives a block other samples. They may need no block, or several.</summary>
    private void Replace(long blockTime, int countBefore, scoped ReadOnlySpan<Sample> samples)
    {
        _items.Meter.Compute(4L * samples.Length);
        Edit().Count += samples.Length - countBefore;
        Span<byte> name = stackalloc byte[sizeof(long)];
        var isOpen = blockTime == Head.OpenTime;
        if (samples.IsEmpty || samples[0].Time != blockTime)
        {
            _ = _items.Delete(BlockKind, Name(blockTime, name));
        }

        if (isOpen)
        {
            Reopen(0);
        }

        Span<byte> block = stackalloc byte[BlockRoom];
        var samplesMax = int.MaxValue;
        while (!samples.IsEmpty)
        {
            var coder = SampleCoder.At(samples[0].Time);
            var (count, length) = (0, 0);
            while (count < Math.Min(samples.Length, samplesMax) && length < BlockBytes)
            {
                length += coder.Append(samples[count++], block[length..]);
            }

            // A full block splits in the middle. Otherwise each further late sample would push one sample into a block of its own.
            if (count < samples.Length && samplesMax == int.MaxValue)
            {
                samplesMax = (samples.Length + 1) / 2;
                continue;
            }

            _ = _items.Put(BlockKind, Name(samples[0].Time, name), block[..length]);
            if (isOpen)
            {
                Reopen(samples[0].Time);
                Edit().Coder = coder;
                Edit().OpenBytes = (ushort)length;
            }

            samples = samples[count..];
        }
    }
}

/// <summary>Opens a series.</summary>
internal static class SeriesAccess
{
    public static SeriesValue Series(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);
}
