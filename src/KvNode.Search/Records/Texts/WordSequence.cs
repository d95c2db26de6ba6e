using System.Buffers.Binary;
using System.Runtime.InteropServices;
using KvNode.Search.Schemas;

namespace KvNode.Search.Records.Texts;

/// <summary>The positions of a document's words, as a hash of each word in the order of the text. One thread at a time.</summary>
/// <remarks>
/// <para>Positions in the postings would move with each inserted word, so a small edit would rewrite all postings. This is one record.
/// The hashes are exact for a phrase: its postings have shown that the document has each word, and a document in which two words share a hash
/// gets no record. A query reads the text of a document without one.</para>
/// <para>PERSISTED. For each field with words: its number, and a string of little-endian CRC-32Cs. Stop words have none. A 0 stands between two values.</para>
/// </remarks>
internal sealed class WordSequence
{
    // The memory of a larger document is given back.
    private const int KeptWords = 4096;

    private readonly List<uint> _hashes = [];
    private readonly List<(int Field, int Start)> _fields = [];
    private readonly HashSet<uint> _distinct = [];

    /// <summary>In the byte order of the record, and never 0.</summary>
    public static uint HashOf(ReadOnlySpan<byte> word)
    {
        var hash = Math.Max(1, Crc32C.Of(word));
        return BitConverter.IsLittleEndian ? hash : BinaryPrimitives.ReverseEndianness(hash);
    }

    public void Clear()
    {
        _hashes.Clear();
        _fields.Clear();
        _hashes.Capacity = Math.Min(_hashes.Capacity, KeptWords);
        _distinct.Clear();
        _distinct.TrimExcess(KeptWords);
    }

    /// <summary>The fields come in the order of their numbers.</summary>
    public void BeginValue(Field field)
    {
        if (_fields.Count == 0 || _fields[^1].Field != field.Number)
        {
            _fields.Add((field.Number, _hashes.Count));
        }
        else if (_hashes.Count > _fields[^1].Start && _hashes[^1] != 0)
        {
            _hashes.Add(0);
        }
    }

    public void Add(ReadOnlySpan<byte> word) => _hashes.Add(HashOf(word));

    /// <summary>Makes the record in place of the target's content. It is empty if two words share a hash.</summary>
    /// <param name="before">The record that the document had. It gives the fields that were not read.</param>
    /// <param name="postings">All that the document has now.</param>
    public ReadOnlySpan<byte> Write(List<byte> target, scoped ReadOnlySpan<byte> before, FieldSet changed, scoped ReadOnlySpan<byte> postings)
    {
        target.Clear();
        if (HasCollision(postings))
        {
            return default;
        }

        var kept = new Packed(before);
        for (var i = 0; i < _fields.Count; i++)
        {
            var (field, start) = _fields[i];
            var end = i + 1 < _fields.Count ? _fields[i + 1].Start : _hashes.Count;
            Keep(target, ref kept, changed, below: field);
            if (end > start)
            {
                target.AddNumber(field);
                target.AddString(MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(_hashes)[start..end]));
            }
        }

        Keep(target, ref kept, changed, below: int.MaxValue);
        return target.AsSpan();
    }

    private static void Keep(List<byte> target, ref Packed before, FieldSet changed, int below)
    {
        for (var next = before; next.HasMore && next.Number() is var field && field < below; before = next)
        {
            var hashes = next.String();
            if (!changed.Has((int)field))
            {
                target.AddNumber(field);
                target.AddString(hashes);
            }
        }
    }

    private bool HasCollision(ReadOnlySpan<byte> stored)
    {
        _distinct.Clear();
        var postings = new Packed(stored);
        while (postings.String() is { IsEmpty: false } name)
        {
            _ = postings.String();
            if (name[0] == Items.Word && !_distinct.Add(HashOf(name[1..^1])))
            {
                return true;
            }
        }

        return false;
    }
}
