using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Scripts.Values;

/// <summary>A string of a script: bytes, in no encoding. Nobody changes them during a run.</summary>
internal sealed class LuaString(byte[] content) : IEquatable<LuaString>
{
    /// <summary>Bytes that the garbage collector keeps for a string beside its text.</summary>
    public const int OverheadBytes = 56;

    /// <summary>A string of up to so many bytes never gives its array to another string, which might outlive the run.</summary>
    public const int UnsharedBytesMax = 64;

    private byte[] _bytes = content;
    private int _hash;

    public static LuaString Empty { get; } = new([]);

    public byte[] Bytes => _bytes;

    public int Length => _bytes.Length;

    /// <summary>
    /// Differs from process to process, so that nobody can choose keys that collide. No result depends on it: tables keep the
    /// order of insertion.
    /// </summary>
    public int Hash => _hash != 0 ? _hash : ComputeHash();

    public static LuaString Of(ReadOnlySpan<byte> bytes) => new(bytes.ToArray());

    /// <summary>Each char becomes one byte.</summary>
    public static LuaString Of(string text) => new(Encoding.Latin1.GetBytes(text));

    /// <summary>Makes another string of one whose run has ended.</summary>
    public LuaString Renew(byte[] bytes)
    {
        (_bytes, _hash) = (bytes, 0);
        return this;
    }

    public bool Equals(LuaString? other) =>
        ReferenceEquals(this, other) ||
        (other is not null && _bytes.Length == other._bytes.Length && Hash == other.Hash && HasSameBytes(other));

    public override bool Equals(object? obj) => Equals(obj as LuaString);

    public override int GetHashCode() => Hash;

    /// <summary>Each byte becomes one char.</summary>
    public override string ToString() => Encoding.Latin1.GetString(Bytes);

    /// <summary>
    /// Equal long strings share their bytes afterwards, so that nobody can compare them again and again: it would take
    /// time that costs no steps. All threads may do this at once; the bytes are the same ones either way.
    /// </summary>
    private bool HasSameBytes(LuaString other)
    {
        var (mine, others) = (_bytes, other._bytes);
        if (ReferenceEquals(mine, others))
        {
            return true;
        }

        if (!mine.AsSpan().SequenceEqual(others))
        {
            return false;
        }

        if (mine.Length <= UnsharedBytesMax)
        {
            return true;
        }

        // One order for all arrays: otherwise three strings could exchange theirs for ever.
        var isMineFirst = RuntimeHelpers.GetHashCode(mine) < RuntimeHelpers.GetHashCode(others);
        _bytes = other._bytes = isMineFirst ? mine : others;
        return true;
    }

    private int ComputeHash()
    {
        var hash = string.GetHashCode(MemoryMarshal.Cast<byte, char>(Bytes), StringComparison.Ordinal);
        if ((Bytes.Length & 1) != 0)
        {
            hash = (hash ^ Bytes[^1]) * -1640531535;
        }

        // 0 means "not computed yet".
        return _hash = hash | 1;
    }
}
