namespace KvNode.Storage;

/// <summary>Writes the keys and versions of one buffer, and takes versions back. Writer only.</summary>
/// <remarks>A version is complete before its key leads to it. The caller makes a new key known to readers after that.</remarks>
internal sealed unsafe class RecordWriter(Arena arena, BufferIndex index)
{
    // Keys written since Mark, so that UndoTo finds them.
    private readonly KeyLog _marked = new(arena);
    private bool _isMarked;

    // The sequence number of the newest mark; 0 without one.
    private ulong _markedAt;
    // The sequence number at which the open step began; null: there is none.
    private ulong? _stepAt;

    private BufferVersion* _last;

    public LargeValues Large { get; } = new(arena);

    /// <summary>The bytes that the open step has written over.</summary>
    public Overwrites Overwrites { get; } = new();

    /// <summary>The value that the last <see cref="Put"/> has stored.</summary>
    public ReadOnlySpan<byte> LastValue => BufferVersion.Value(_last);

    /// <summary>A key without a version. Its first one will lie behind it, so one cache miss finds both.</summary>
    /// <param name="bytesBehind">Zeros for the caller's own use.</param>
    public BufferKey* NewKey(int table, ReadOnlySpan<byte> key, int bytesBehind = 0)
    {
        var linkBytes = table == Tables.Items ? BufferKey.LinkBytes : 0;
        var made = (BufferKey*)(arena.Allocate((long)linkBytes + sizeof(BufferKey) + key.Length + bytesBehind) + linkBytes);
        made->Length = key.Length;
        made->Table = table;
        key.CopyTo(new Span<byte>((byte*)made + sizeof(BufferKey), key.Length));
        return made;
    }

    /// <summary>Gives a key a value in two pieces. It does not look at the version before, which would be one more cache miss.</summary>
    /// <param name="room">See <see cref="BufferVersion.Room"/>.</param>
    public void Put(BufferKey* key, ulong sequence, ReadOnlySpan<byte> head, ReadOnlySpan<byte> tail = default, int room = 0)
    {
        _last = NewVersion(key, sequence, head.Length + tail.Length, room < LargeValues.BytesMin ? room : 0);
        var value = BufferVersion.Value(_last);
        head.CopyTo(value);
        tail.CopyTo(value[head.Length..]);
        Link(key, _last);
    }

    public void Delete(BufferKey* key, ulong sequence) => Link(key, NewVersion(key, sequence, BufferVersion.Tombstone));

    /// <summary>Makes a copy that lives as long as the buffer's values.</summary>
    public ReadOnlySpan<byte> Keep(scoped ReadOnlySpan<byte> bytes)
    {
        var copy = new Span<byte>(arena.Allocate(bytes.Length), bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }

    /// <summary>Writes over the key's newest value where <c>TryGetOwn</c> gives it, and it has the length or room for the new one. A head keeps its tag and expiry.</summary>
    public bool TryOverwrite(ulong published, int table, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value)
    {
        var found = index.Find(table, key, hash);
        var isHead = table != Tables.Items;
        if (!TryGetOwn(published, found, out var own) || (isHead && (own[0] != value[0] || ValueHead.ExpireAt(own) != ValueHead.ExpireAt(value))))
        {
            return false;
        }

        if (own.Length != value.Length)
        {
            var version = (BufferVersion*)found->Newest;
            var length = value.Length;
            if (length > version->Room)
            {
                return false;
            }

            Overwrite(new Span<byte>(&version->Length, sizeof(int)), new ReadOnlySpan<byte>(&length, sizeof(int)));
            own = BufferVersion.Value(version);
        }

        Overwrite(own, value);
        if (isHead)
        {
            Large.NoteHead(found);
        }

        return true;
    }

    /// <summary>The key's newest value, to change it in place, if it is of this batch and after every mark. Nobody may hold a span of it.</summary>
    /// <param name="published">Later writes are of this batch.</param>
    public bool TryGetOwn(ulong published, int table, scoped ReadOnlySpan<byte> key, ulong hash, out Span<byte> value) =>
        TryGetOwn(published, index.Find(table, key, hash), out value);

    private bool TryGetOwn(ulong published, BufferKey* found, out Span<byte> value)
    {
        var newest = found == null ? null : (BufferVersion*)found->Newest;
        var isOwn = newest != null && newest->Sequence > Math.Max(published, _markedAt) && newest->Length != BufferVersion.Tombstone;
        value = isOwn ? BufferVersion.Value(newest) : default;
        return isOwn;
    }

    /// <summary>Changes a part of a value that <c>TryGetOwn</c> has given.</summary>
    public void Overwrite(Span<byte> own, ReadOnlySpan<byte> bytes)
    {
        // After a mark, only the step's own versions change in place, and an undo drops these.
        if (_stepAt is not null && _markedAt == 0)
        {
            Overwrites.Keep(own[..bytes.Length]);
        }

        bytes.CopyTo(own);
    }

    /// <summary>Until <see cref="EndStep"/>, all writes can be taken back, whatever marks come and go. Unlike a mark, a step lets values change in
    /// place, so a busy collection still costs one head for each batch.</summary>
    public void BeginStep(ulong sequence)
    {
        Unmark();
        _stepAt = sequence;
        _isMarked = true;
    }

    public void EndStep()
    {
        _stepAt = null;
        Overwrites.Clear();
    }

    /// <summary>Begins to remember what is written, for <see cref="UndoTo"/>.</summary>
    public void Mark(ulong sequence) => (_isMarked, _markedAt) = (true, sequence);

    /// <summary>The writes so far stay, and the values that they have replaced may go. Between two commands.</summary>
    public void Unmark()
    {
        Large.Reclaim(UndoScope.None, markedAt: _stepAt ?? 0);
        if (_stepAt is not null)
        {
            _markedAt = 0;
        }
        else if (_isMarked)
        {
            _marked.Clear();
            (_isMarked, _markedAt) = (false, 0);
        }
    }

    /// <summary>Takes back the versions after a sequence number. There is a mark, and no reader sees them yet.</summary>
    /// <param name="keys">Gets each user key that has lost a version, because a deleted one may be back.</param>
    /// <param name="items">The same for items.</param>
    public void UndoTo(ulong sequence, KeyLog keys, KeyLog items)
    {
        Large.ForgetOwners();
        for (var i = 0; i < _marked.Count; i++)
        {
            var key = _marked[i];
            var version = (nint)BufferKey.VisibleAt(key, sequence);
            if (version != key->Newest)
            {
                Volatile.Write(ref key->Newest, version);
                if (key->Table == Tables.Items)
                {
                    items.Add(key);
                }
                else
                {
                    key->IsLasting = false;
                    keys.Add(key);
                }
            }
        }
    }

    private BufferVersion* NewVersion(BufferKey* key, ulong sequence, int length, int room = 0)
    {
        var version = length < LargeValues.BytesMin
            ? (BufferVersion*)arena.Allocate(sizeof(BufferVersion) + Math.Max(length, room))
            : Large.Allocate(key, length);
        version->Older = (BufferVersion*)key->Newest;
        version->Sequence = sequence;
        version->Length = length;
        version->Room = room;
        return version;
    }

    private void Link(BufferKey* key, BufferVersion* version)
    {
        Volatile.Write(ref key->Newest, (nint)version);
        if (_isMarked)
        {
            _marked.Add(key);
        }
    }
}
