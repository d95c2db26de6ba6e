using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Changes parts of a string. It stores a short one again as a whole, and so it does with every string at cluster level 1.</summary>
internal ref struct StringChange : IDisposable
{
    private readonly WriteView _db;
    private readonly ReadOnlySpan<byte> _key;
    private readonly long _expireAtMs;

    // The copy of a string that is stored whole; null: the editor has the string.
    private readonly byte[]? _draft;
    private StringEditor _editor;
    private bool _isChanged;

    /// <param name="text">The key's string; empty if there is none.</param>
    /// <param name="lengthMin">Zeros make the string so long. No write reaches further.</param>
    public StringChange(WriteView db, ReadOnlySpan<byte> key, StringValue text, long expireAtMs, int lengthMin)
    {
        _db = db;
        _key = key;
        _expireAtMs = expireAtMs;
        Length = Math.Max(text.Length, lengthMin);
        _isChanged = Length > text.Length;
        if (db.EditsInChunks(Length))
        {
            _editor = new StringEditor(db, key);
        }
        else
        {
            _draft = BufferPool.Rent<byte>(Length);
            text.CopyTo(0, _draft.AsSpan(0, Length));
        }
    }

    public int Length { get; }

    /// <summary>Makes one change.</summary>
    /// <returns>The new length of the string.</returns>
    public static int Write(WriteView db, ReadOnlySpan<byte> key, StringValue text, long expireAtMs, int offset, ReadOnlySpan<byte> part)
    {
        var length = Math.Max(text.Length, offset + part.Length);
        if (db.EditsInChunks(length) || !db.TrySetPart(key, offset, part))
        {
            using var change = new StringChange(db, key, text, expireAtMs, length);
            change.Write(offset, part);
            change.Save();
        }

        return length;
    }

    /// <inheritdoc cref="StringValue.CopyTo"/>
    public readonly void CopyTo(int offset, scoped Span<byte> target)
    {
        if (_draft is null)
        {
            _editor.Value.CopyTo(offset, target);
            return;
        }

        target.Clear();
        var rest = _draft.AsSpan(0, Length)[Math.Min(offset, Length)..];
        rest[..Math.Min(rest.Length, target.Length)].CopyTo(target);
    }

    public void Write(int offset, scoped ReadOnlySpan<byte> part)
    {
        _isChanged = true;
        if (_draft is null)
        {
            _editor.Write(offset, part);
        }
        else
        {
            part.CopyTo(_draft.AsSpan(offset));
        }
    }

    /// <summary>Stores the string if it has grown, or was written to.</summary>
    public void Save()
    {
        if (_draft is null)
        {
            if (_editor.Value.Length < Length)
            {
                _editor.Write(Length - 1, [0]);
            }

            _editor.Save();
        }
        else if (_isChanged)
        {
            _db.SetString(_key, _draft.AsSpan(0, Length), _expireAtMs);
        }
    }

    public readonly void Dispose()
    {
        if (_draft is not null)
        {
            BufferPool.Return(_draft);
        }
    }
}
