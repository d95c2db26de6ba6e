using System.Runtime.CompilerServices;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>A position in one database of one transaction, and the record it last read.</summary>
/// <remarks>Thread rule and lifetime of spans as for its transaction. A cursor of the write transaction ends with it
/// and need not be disposed; one of a read transaction is disposed by its owner, before or after the transaction.</remarks>
/// <param name="damaged">See <see cref="LmdbEnvironment.Damaged"/>.</param>
/// <param name="environment">Hears of the values that the cursor stores.</param>
internal sealed class LmdbCursor(LightningCursor cursor, Action<Exception>? damaged, LmdbEnvironment environment) : IDisposable
{
    private MDBValue _key;
    private MDBValue _value;

    // The last call was a SeekExact that found its key.
    private bool _hasFound;

    /// <summary>The record last moved to; undefined after a move that found nothing.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan();

    public ReadOnlySpan<byte> Value => _value.AsCheckedSpan();

    public bool MoveFirst() => Take(cursor.First());

    public bool MoveLast() => Take(cursor.Last());

    public bool MoveNext() => Take(cursor.Next());

    /// <summary>Moves to the first record whose key is equal or greater.</summary>
    public bool SeekAtOrAfter(ReadOnlySpan<byte> target)
    {
        _hasFound = false;
        return LmdbException.IsFound(cursor.SetRange(target), "cursor move", damaged) && Take(cursor.GetCurrent());
    }

    public bool SeekExact(ReadOnlySpan<byte> target) => _hasFound = Take(cursor.SetKey(target));

    /// <summary>The last call was a <see cref="SeekExact"/> that found this key. No other cursor may have changed the database since.</summary>
    public bool HasFound(ReadOnlySpan<byte> key) => _hasFound && key.SequenceEqual(Key);

    /// <summary>Stores another value for a key that the cursor <see cref="HasFound"/>, without a second search.</summary>
    /// <param name="key">Not <see cref="Key"/>, which the change overwrites.</param>
    /// <param name="value">At most <see cref="CheckedPages.InlineBytes"/>. In one piece, because LMDB searches again if it is asked to reserve the room.</param>
    public MDBResultCode Replace(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        _hasFound = false;
        return cursor.Put(key, value, CursorPutOptions.Current);
    }

    /// <summary>Stores a value made of two pieces at this key, with no effect on the record shown.</summary>
    public MDBResultCode Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> head, ReadOnlySpan<byte> tail = default, CursorPutOptions flags = CursorPutOptions.None)
    {
        var result = Reserve(key, checked(head.Length + tail.Length), flags, out var room);
        if (result == MDBResultCode.Success)
        {
            head.CopyTo(room);
            tail.CopyTo(room[head.Length..]);
        }

        return result;
    }

    /// <summary>Stores a value of so many zeros.</summary>
    public MDBResultCode PutZeros(ReadOnlySpan<byte> key, int valueBytes)
    {
        var result = Reserve(key, valueBytes, CursorPutOptions.None, out var room);
        room.Clear();
        return result;
    }

    /// <summary>Removes the record at the position.</summary>
    public MDBResultCode Delete()
    {
        _hasFound = false;
        return cursor.Delete();
    }

    public void Dispose() => cursor.Close();

    private MDBResultCode Reserve(scoped ReadOnlySpan<byte> key, int valueBytes, CursorPutOptions flags, out Span<byte> room)
    {
        _hasFound = false;
        var result = cursor.Reserve(key, valueBytes, out room, flags);
        if (room.Length > CheckedPages.InlineBytes)
        {
            environment.NoteValue(room);
        }

        return result;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool Take((MDBResultCode Result, MDBValue Key, MDBValue Value) move)
    {
        _hasFound = false;
        if (!LmdbException.IsFound(move.Result, "cursor move", damaged))
        {
            return false;
        }

        (_key, _value) = (move.Key, move.Value);
        return true;
    }
}
