using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Walks every key of one table in one <see cref="DiskReader"/>'s picture in byte order, both ways.</summary>
/// <remarks>
/// <para>One thread at a time; dispose before the reader is returned. <see cref="Key"/> and <see cref="Value"/> are valid
/// until the next move. After a move or seek that answered false the cursor is on no key, and moves answer false until
/// a seek succeeds.</para>
/// <para>The empty key, which lives in <c>sys</c>, comes first. Two tree cursors do the rest: one stays in the table, on
/// the link when the walk is inside a bucket; one serves all buckets and finds its way back up by the link's key, which
/// is rebuilt from the assembled user key.</para>
/// </remarks>
internal sealed class DiskCursor(DiskReader reader, int table) : IDisposable
{
    private enum Place
    {
        None,
        EmptyKey,
        Record,

        // On a link: the key is the least or the greatest behind it, and only its beginning is assembled.
        LeastOfLink,
        GreatestOfLink,
    }

    /// <summary>The part of the record at the position that is known to match its checksum.</summary>
    private enum Verified : byte
    {
        Nothing,

        // The record is long, and nobody has asked for its value.
        TooLong,
        All,
    }

    /// <summary>A walk for a thread that others wait for ends after so many links: 2 MiB of names.</summary>
    public const int PromptLinksMax = 4096;

    // A walk that others wait for also ends where it would read a longer value only to verify the name, because it may meet hundreds of these values.
    private const int PromptValueBytesMax = 32 * 1024;

    private readonly DiskReader _reader = reader;
    private readonly TreeCursor _keys = reader.OpenTableCursor(FurtherKeys.TreeOf(table));

    // A further table is the part of its tree that has this prefix.
    private readonly byte[] _prefix = Tables.IsFurther(table) ? FurtherKeys.PrefixOf(table) : [];
    private readonly FurtherKeys _further = new();
    private TreeCursor? _buckets;

    // Inside buckets: the ids from the outermost to the current one, and the user key assembled so far.
    private ulong[] _path = [];
    private byte[] _key = [];
    private int _keyLength;
    private int _depth;
    private long _linksPassed;
    private Place _place;

    private Verified _verified;
    private bool _disposed;

    public int Table { get; } = table;

    /// <summary>Moves and seeks read only the beginning of a long key. The caller calls <see cref="Complete"/> before it uses the record or moves on.</summary>
    public bool IsLazy { get; set; }

    /// <summary>The cursor is lazy, and has not read all of its key.</summary>
    public bool IsPartial => _place > Place.Record;

    private int LandingBytes => IsLazy ? Layout.LinkBytes : int.MaxValue;

    /// <summary>The cursor is on a record whose key stands in its leaf as it is.</summary>
    public bool IsPlain
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _place == Place.Record && (_depth | _prefix.Length) == 0;
    }

    /// <summary>The whole key.</summary>
    public ReadOnlySpan<byte> Key
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsPlain ? _keys.Key : Name[_prefix.Length..];
    }

    /// <summary>Keys that share so many bytes are behind one link.</summary>
    public int LinkedBytes => Layout.LinkBytes - _prefix.Length;

    /// <summary>The key as its tree has it, and as its checksum covers it.</summary>
    public ReadOnlySpan<byte> Name => _place switch
    {
        Place.Record => _depth == 0 ? _keys.Key : _key.AsSpan(0, _keyLength),
        Place.EmptyKey => default,
        _ => throw NotOnAKey(),
    };

    /// <summary>The value or the item, verified, without its checksum.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    public ReadOnlySpan<byte> Stored
    {
        get
        {
            if (_verified != Verified.All)
            {
                Level().ReadsWholeValues = true;
                _reader.Verify(FurtherKeys.TreeOf(Table), Name, Value);
                _verified = Verified.All;
            }

            return Value[..^RecordChecksum.Bytes];
        }
    }

    /// <summary>As <see cref="Stored"/>, but a long record is not verified: a walk that asks for keys only would have to read all
    /// of it.</summary>
    public ReadOnlySpan<byte> StoredHead
    {
        get
        {
            VerifyShort();
            var record = _place == Place.Record && _depth == 0 ? _keys.Value : Value;
            return record[..^RecordChecksum.Bytes];
        }
    }

    /// <summary>As <see cref="StoredHead"/>, for a flush. Empty: the value is rotten, and the flush may go on.</summary>
    public ReadOnlySpan<byte> HeadUnlessRotten
    {
        get
        {
            var record = Value;
            var isTrusted = record.Length > ReadVerifier.ShortBytesMax || _reader.VerifyOrPass(FurtherKeys.TreeOf(Table), Name, record);
            return isTrusted ? record[..^RecordChecksum.Bytes] : default;
        }
    }

    /// <summary>Verifies the record at the position if it is not long.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void VerifyShort()
    {
        if (_verified == Verified.Nothing)
        {
            VerifyUnlessLong(IsPlain ? _keys.Value : Value);
        }
    }

    /// <summary>Verifies the key at the position. A long record is read for that only if this process has not verified it yet.</summary>
    /// <inheritdoc cref="VerifyShort" path="/exception"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void VerifyName()
    {
        VerifyShort();
        if (_verified == Verified.TooLong)
        {
            VerifyLongOnce();
        }
    }

    /// <summary>As <see cref="VerifyName"/>, for a record that a buffer has replaced. One wrong bit in its value does not matter any more, so walks
    /// pass a healed key before the next flush too.</summary>
    public void VerifyReplacedName()
    {
        try
        {
            VerifyName();
        }
        catch (DiskFormatException)
        {
            if (WrongBit.Find(Name, Value) is not { } bit || bit < 8L * Name.Length)
            {
                throw;
            }
        }
    }

    /// <summary>Verifies the next key of a walk that shows a buffer's key first. A wrong bit may have put it behind that key, and the walk may end there.</summary>
    public void VerifyAhead()
    {
        if (IsPartial)
        {
            VerifyPath();
        }
        else if (_verified != Verified.All)
        {
            VerifyReplacedName();
        }

        _reader.VerifyNotInDoubt(FurtherKeys.TreeOf(Table), _place == Place.EmptyKey ? default : _keys.Key);
    }

    /// <summary>The key at the position has expired by this time.</summary>
    /// <inheritdoc cref="VerifyShort"/>
    /// <remarks>A wrong bit in the head of a long record must not make the key expire.</remarks>
    public bool IsDue(long clockMs) => ValueHead.IsDue(StoredHead, clockMs) && ValueHead.IsDue(Stored, clockMs);

    /// <inheritdoc cref="TreeCursor.VerifyEnd"/>
    public void VerifyEnd(int direction)
    {
        if (_place == Place.Record)
        {
            _keys.VerifyEnd(direction);
        }
        else if (IsPartial)
        {
            VerifyPath();
        }

        // A link has no checksum of its own.
        if (_place == Place.Record && _depth > 0 && (Value.Length < StoreLimits.LongValueBytes || !WasVerified()))
        {
            _ = _reader.VerifyOrPass(FurtherKeys.TreeOf(Table), Name, Value);
        }
    }

    /// <summary>The value as on disk, checksum included. A caller that reads all of a long one has the reader verify it first, which reads its
    /// pages together.</summary>
    public ReadOnlySpan<byte> Value => _place switch
    {
        Place.Record => _depth == 0 ? _keys.Value : _buckets!.Value,
        Place.EmptyKey => TryGetEmptyKey(out var value) ? value : default,
        _ => throw NotOnAKey(),
    };

    /// <summary>The key, or enough of its beginning to order it against another one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> KeyBeside(scoped ReadOnlySpan<byte> other) => IsPartial ? ReadUntilDifferent(other) : Key;

    public void Complete()
    {
        if (IsPartial)
        {
            ReadOn(int.MaxValue);
        }
    }

    public bool SeekFirst()
    {
        if (TryGetEmptyKey(out _))
        {
            _verified = Verified.Nothing;
            _place = Place.EmptyKey;
            return true;
        }

        return FirstRecord();
    }

    public bool SeekLast()
    {
        _depth = 0;
        if (_prefix.Length > 0 && _keys.SeekAtOrAfter(_further.NameOf(Table + 1, default)))
        {
            return StepBackward();
        }

        return _keys.SeekLast() ? LandBackward(LandingBytes) : TurnToEmptyKey();
    }

    /// <summary>Goes to the least key that is equal to <paramref name="key"/> or greater.</summary>
    public bool SeekAtOrAfter(ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
        {
            return SeekFirst();
        }

        if (TrySeekRecord(_further.NameOf(Table, key), isDescending: false))
        {
            return LandForward(LandingBytes);
        }

        if (_depth == 0)
        {
            return Lose();
        }

        Leave();
        return StepForward();
    }

    /// <summary>Goes to the greatest key that is less than <paramref name="key"/>.</summary>
    public bool SeekBefore(ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
        {
            return Lose();
        }

        var name = _further.NameOf(Table, key);
        if (TrySeekRecord(name, isDescending: true))
        {
            // A seek that hits verifies nothing, and a wrong bit may have made this key of the one before it.
            if (_depth == 0 && _keys.Key.SequenceEqual(name))
            {
                _keys.VerifyEnd(1);
            }

            return StepBackward();
        }

        if (_depth == 0)
        {
            return SeekLast();
        }

        Leave();
        return LandBackward(LandingBytes);
    }

    /// <summary>Goes to a random record of the table; from a link, to the least key behind it. Only a further table has a record for the empty key.</summary>
    /// <inheritdoc cref="TreeCursor.SeekRandom"/>
    public bool SeekRandom(Random random, out double odds)
    {
        _depth = 0;
        var end = _prefix.Length == 0 ? default : _further.NameOf(Table + 1, default);
        return _keys.SeekRandom(random, _prefix, end, out odds) ? LandForward(LandingBytes) : Lose();
    }

    /// <summary>The same within a part of the table. Its bounds are shorter than a link.</summary>
    /// <param name="end">Null: the end of the table.</param>
    public bool SeekRandom(Random random, byte[] start, byte[]? end, out double odds)
    {
        _depth = 0;
        if (end is null)
        {
            end = new byte[LinkedBytes];
            end.AsSpan().Fill(byte.MaxValue);
        }

        byte[] last = [.. _prefix, .. end];
        return _keys.SeekRandom(random, [.. _prefix, .. start], last, out odds) ? LandForward(LandingBytes) : Lose();
    }

    public bool MoveNext() => _place switch
    {
        Place.Record => StepForward(),
        Place.EmptyKey => FirstRecord(),
        _ => false,
    };

    public bool MovePrevious() => _place == Place.Record ? StepBackward() : Lose();

    /// <summary>Fills a run that has ended with the next records of the leaf, and goes to the last of them. It takes none where a checksum is not all that
    /// has to be verified. The other parameters are those of <see cref="LeafRun.Take"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Fill(ref LeafRun run, int direction, int most, ReadOnlySpan<byte> bound, long clockMs)
    {
        if (!IsPlain || _reader.UnsharedBytesMax < LeafRun.RecordBytesMax)
        {
            return;
        }

        run.Take(_keys.Leaf, _keys.Index, direction, most, bound, clockMs);
        if (run.Left > 0)
        {
            _keys.MoveInLeaf(direction * run.Left);
            _verified = Verified.All;
        }
    }

    /// <summary>Gives the cursor back to its reader for reuse.</summary>
    public void Dispose()
    {
        if (!_disposed)
        {
            _disposed = true;
            IsLazy = false;
            _place = Place.None;
            if (_linksPassed > 0)
            {
                ForgetLinks();
            }

            _reader.TakeBack(this);
        }
    }

    /// <summary>Makes a cursor of an earlier picture one of the reader's present picture. Reader only.</summary>
    internal void Renew() => _disposed = false;

    /// <summary>An idle cursor does not keep the memory of a long name.</summary>
    private void ForgetLinks()
    {
        _linksPassed = 0;
        if (_key.Length > 2 * Layout.TableKeyBytesMax)
        {
            (_key, _path) = ([], []);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void VerifyUnlessLong(ReadOnlySpan<byte> record)
    {
        if (record.Length > ReadVerifier.ShortBytesMax)
        {
            _verified = Verified.TooLong;
            return;
        }

        // The reader reports the damage.
        if (!IsPlain || record.Length > _reader.UnsharedBytesMax || !RecordChecksum.Matches(_keys.Key, record))
        {
            _reader.Verify(FurtherKeys.TreeOf(Table), Name, record);
        }

        _verified = Verified.All;
    }

    /// <summary>A wrong inner link may lead to a value that was verified under its true name.</summary>
    private bool WasVerified() => _depth <= 1 && _reader.WasVerified(Value);

    /// <summary>Verifies the part of a key that a lazy cursor has read. <see cref="Enter"/> has verified the first link.</summary>
    private void VerifyPath()
    {
        if (_depth > 1)
        {
            _reader.Links?.VerifyLink(FurtherKeys.TreeOf(Table), _key.AsSpan(0, PrefixBytes(_depth)), _path[_depth - 1], StoreLimits.LongValueBytes);
        }
    }

    private void VerifyLongOnce()
    {
        if (WasVerified())
        {
            return;
        }

        if (Value.Length > PromptValueBytesMax)
        {
            _reader.EndWalkIfPrompt();
        }

        _ = Stored;
    }

    /// <summary>Key bytes that stand before the rest at this depth.</summary>
    private static int PrefixBytes(int depth) => depth == 0 ? 0 : Layout.LinkBytes + ((depth - 1) * Layout.ChunkBytes);

    private static InvalidOperationException NotOnAKey() => new("the cursor is on no key");

    private DiskFormatException Damaged(string what) => _reader.Report($"long-key records are damaged: {what}");

    private TreeCursor Level() => _depth == 0 ? _keys : _buckets!;

    private bool FirstRecord()
    {
        _depth = 0;
        var isFound = _prefix.Length == 0 ? _keys.SeekFirst() : _keys.SeekAtOrAfter(_prefix);
        return isFound ? LandForward(LandingBytes) : Lose();
    }

    private ReadOnlySpan<byte> ReadUntilDifferent(scoped ReadOnlySpan<byte> other)
    {
        while (IsPartial)
        {
            var known = _key.AsSpan(_prefix.Length..PrefixBytes(_depth));
            if (!other.StartsWith(known))
            {
                return known;
            }

            ReadOn(2 * known.Length);
        }

        return Key;
    }

    private void ReadOn(int bytes) => _ = _place == Place.LeastOfLink ? LandForward(bytes) : LandBackward(bytes);

    /// <summary>Follows the key's links as far as they exist, and goes to the first record or link there that is not less.</summary>
    /// <returns>False: everything at that depth is less.</returns>
    private bool TrySeekRecord(ReadOnlySpan<byte> key, bool isDescending)
    {
        _depth = 0;
        var target = Layout.FirstPhysical(key);
        var isFound = Table == Tables.Items && target.Length >= Layout.ItemPrefixBytes && _reader.Leaves is { } leaves
            ? SeekItem(leaves, target, isDescending)
            : _keys.SeekAtOrAfter(target);
        return isFound && (!Layout.IsLink(target) || !_keys.Key.SequenceEqual(target) || SeekInBuckets(key));
    }

    /// <summary>Most walks begin at the first item of a kind, or go back from the first record after that kind. The index has such a place under the
    /// collection's id and the kind that begins there. A queue's walks begin behind its deleted items instead, and mostly in the leaf of the walk before.</summary>
    private bool SeekItem(LeafIndex leaves, ReadOnlySpan<byte> name, bool isDescending)
    {
        Span<byte> edge = stackalloc byte[Layout.ItemPrefixBytes];
        name[..edge.Length].CopyTo(edge);
        if (isDescending && name.Length > edge.Length)
        {
            edge[^1]++;
        }

        var hash = KeyHash.Of(Tables.Items, edge);
        if (leaves.FindHint(Tables.Items, hash) is { Exists: true } first && _keys.TrySeekAt(first, name))
        {
            return true;
        }

        ref var recent = ref _keys.RecentLeaf(hash);
        if (!_keys.TrySeekIn(recent, name) && !_keys.SeekAtOrAfter(name))
        {
            return false;
        }

        recent = _keys.Leaf;
        if (_keys.Leaf.IsPlaceOf(_keys.Index, edge))
        {
            leaves.AddHint(Tables.Items, hash, _keys.Leaf[_keys.Index]);
        }

        return true;
    }

    private bool SeekInBuckets(ReadOnlySpan<byte> key)
    {
        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        while (true)
        {
            Enter();
            var target = Layout.BucketPhysical(physical, _path[_depth - 1], key[PrefixBytes(_depth)..]);
            var isFound = _buckets!.SeekAtOrAfter(target) && InBucket();
            if (!isFound || !Layout.IsLink(target) || !_buckets.Key.SequenceEqual(target))
            {
                _reader.Links?.VerifyGap(FurtherKeys.TreeOf(Table), key[..PrefixBytes(_depth)], target);
                return isFound;
            }
        }
    }

    /// <summary>From a record just moved to: into buckets as long as it is a link, to the least key.</summary>
    /// <param name="bytes">It stops at a link when it has so much of the key.</param>
    private bool LandForward(int bytes)
    {
        if (HasLeftTable(1))
        {
            return Lose();
        }

        Span<byte> id = stackalloc byte[Layout.BucketIdBytes];
        while (Layout.IsLink(Level().Key))
        {
            if (PrefixBytes(_depth) >= bytes)
            {
                _place = Place.LeastOfLink;
                return true;
            }

            Enter();

            // A chain that was written at once has its buckets side by side. A step finds the next one faster than a search, and reads ahead.
            if (_depth > 1 && _path[_depth - 1] == _path[_depth - 2] + 1 && _buckets!.MoveNext() && InBucket())
            {
                continue;
            }

            BinaryPrimitives.WriteUInt64BigEndian(id, _path[_depth - 1]);
            if (!_buckets!.SeekAtOrAfter(id) || !InBucket())
            {
                throw Damaged($"bucket {_path[_depth - 1]} is empty");
            }
        }

        return Arrive();
    }

    /// <summary>The same to the greatest key.</summary>
    private bool LandBackward(int bytes)
    {
        if (HasLeftTable(-1))
        {
            return Lose();
        }

        Span<byte> next = stackalloc byte[Layout.BucketIdBytes];
        while (Layout.IsLink(Level().Key))
        {
            if (PrefixBytes(_depth) >= bytes)
            {
                _place = Place.GreatestOfLink;
                return true;
            }

            Enter();
            BinaryPrimitives.WriteUInt64BigEndian(next, _path[_depth - 1] + 1);
            var found = _buckets!.SeekAtOrAfter(next)
                ? _buckets.MovePrevious()
                : _buckets.SeekLast();
            if (!found || !InBucket())
            {
                throw Damaged($"bucket {_path[_depth - 1]} is empty");
            }
        }

        return Arrive();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool Arrive()
    {
        if (_depth > 0)
        {
            TakeRest();
        }

        _verified = Verified.Nothing;
        _place = Place.Record;
        return true;
    }

    private void TakeRest()
    {
        var rest = _buckets!.Key[Layout.BucketIdBytes..];
        var prefix = PrefixBytes(_depth);
        _keyLength = prefix + rest.Length;
        EnsureKeyRoom(_keyLength);
        rest.CopyTo(_key.AsSpan(prefix));
    }

    private bool StepForward()
    {
        while (true)
        {
            if (_depth == 0)
            {
                if (!_keys.MoveNext())
                {
                    return Lose();
                }

                return Layout.IsLink(_keys.Key) || _prefix.Length > 0 ? LandForward(LandingBytes) : Arrive();
            }

            if (_buckets!.MoveNext() && InBucket())
            {
                return LandForward(LandingBytes);
            }

            Leave();
        }
    }

    private bool StepBackward()
    {
        while (true)
        {
            if (_depth == 0)
            {
                return _keys.MovePrevious() ? LandBackward(LandingBytes) : TurnToEmptyKey();
            }

            if (_buckets!.MovePrevious() && InBucket())
            {
                return LandBackward(LandingBytes);
            }

            Leave();
        }
    }

    /// <summary>Goes from the link at the position into its bucket, without a position there yet.</summary>
    private void Enter()
    {
        var level = Level();
        var chunk = _depth == 0 ? level.Key : level.Key[Layout.BucketIdBytes..];
        var prefix = PrefixBytes(_depth);
        if (level.Value.Length != Layout.BucketIdBytes || prefix + chunk.Length > Layout.KeyBytesMaxOf(Table)
            || (_depth > 0 && Layout.ReadId(level.Value) <= _path[_depth - 1]))
        {
            throw Damaged("a link's value is not a bucket id, or the chain is too long");
        }

        _reader.LinksPassed++;
        if (++_linksPassed > PromptLinksMax && Table == Tables.Items)
        {
            _reader.EndWalkIfPrompt();
        }

        EnsureKeyRoom(prefix + chunk.Length);
        chunk.CopyTo(_key.AsSpan(prefix));
        _reader.Links?.VerifyBucket(FurtherKeys.TreeOf(Table), _key.AsSpan(0, prefix + chunk.Length), Layout.ReadId(level.Value));
        if (_path.Length == _depth)
        {
            Array.Resize(ref _path, Math.Max(4, _depth * 2));
        }

        _path[_depth++] = Layout.ReadId(level.Value);
        _buckets ??= _reader.OpenTableCursor(Tables.Buckets);
    }

    /// <summary>Goes back to the link that led into the current bucket.</summary>
    private void Leave()
    {
        _depth--;
        if (_depth == 0)
        {
            return;
        }

        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        var link = Layout.BucketPhysical(physical, _path[_depth - 1],
            _key.AsSpan(PrefixBytes(_depth), Layout.ChunkBytes));
        if (!_buckets!.SeekAtOrAfter(link) || !_buckets.Key.SequenceEqual(link))
        {
            throw Damaged($"the link out of bucket {_path[_depth - 1]} is gone");
        }
    }

    private bool HasLeftTable(int direction)
    {
        if (_prefix.Length == 0 || _keys.Key.StartsWith(_prefix))
        {
            return false;
        }

        _keys.VerifyEnd(direction);
        return true;
    }

    private bool InBucket()
    {
        if (_buckets!.Key.Length >= Layout.BucketIdBytes && Layout.ReadId(_buckets.Key) == _path[_depth - 1])
        {
            return true;
        }

        // A wrong id at the edge of a leaf keeps the order there, although the bucket goes on in the next leaf.
        _buckets.VerifyLeaf();
        return false;
    }

    private bool TryGetEmptyKey(out ReadOnlySpan<byte> value)
    {
        value = default;
        return Table < Tables.KeyTables && _reader.TryGetEmptyKey(Table, out value);
    }

    private bool TurnToEmptyKey()
    {
        if (!TryGetEmptyKey(out _))
        {
            return Lose();
        }

        _verified = Verified.Nothing;
        _place = Place.EmptyKey;
        return true;
    }

    private bool Lose()
    {
        _place = Place.None;
        return false;
    }

    private void EnsureKeyRoom(int length)
    {
        if (_key.Length < length)
        {
            Array.Resize(ref _key, Math.Max(length, Math.Min(_key.Length * 2, Layout.KeyBytesMaxOf(Table))));
        }
    }
}
