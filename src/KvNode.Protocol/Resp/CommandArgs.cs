using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>The place of one argument inside the raw bytes of a command.</summary>
internal readonly record struct ArgRange(int Offset, int Length);

/// <summary>
/// One command: its raw RESP (always the multibulk form; inline commands are rewritten) and where each argument lies.
/// Valid until the reader that made it reads again.
/// </summary>
internal readonly ref struct CommandArgs(ReadOnlySpan<byte> raw, ReadOnlySpan<ArgRange> ranges)
{
    private readonly ReadOnlySpan<ArgRange> _ranges = ranges;

    /// <summary>The whole command as <c>*N\r\n$len\r\n...</c>: what goes into the log.</summary>
    public ReadOnlySpan<byte> Raw { get; } = raw;

    /// <summary>Number of arguments, the command's name included.</summary>
    public int Count => _ranges.Length;

    /// <summary>Argument <paramref name="index"/>; 0 is the command's name as the client typed it.</summary>
    public ReadOnlySpan<byte> this[int index]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            var range = _ranges[index];
            return Raw.Slice(range.Offset, range.Length);
        }
    }

    /// <summary>The command that begins at an argument of this one. Its raw bytes are those of the whole.</summary>
    public CommandArgs From(int index) => new(Raw, _ranges[index..]);

    /// <summary>Copies of all arguments from a position on.</summary>
    public byte[][] CopyFrom(int index)
    {
        var copies = new byte[Count - index][];
        for (var i = 0; i < copies.Length; i++)
        {
            copies[i] = this[index + i].ToArray();
        }

        return copies;
    }

    /// <summary>Whether an option's word, in any letter case, stands at most so many arguments before a position.</summary>
    public bool IsBehind(int at, ReadOnlySpan<byte> word, int within = 1) =>
        within > 0 && at > 0 && (Ascii.EqualsIgnoreCase(this[at - 1], word) || IsBehind(at - 1, word, within - 1));

    /// <summary>One of the arguments from a position on is this word, in any letter case.</summary>
    public bool HasWord(int from, ReadOnlySpan<byte> word)
    {
        for (var i = from; i < Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(this[i], word))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A command of these words.</summary>
    public static byte[] Encode(params ReadOnlySpan<byte[]> words) => default(CommandArgs).Behind(0, words);

    /// <summary>Another command: the words, and behind them the arguments of this one from a position on.</summary>
    public byte[] Behind(int from, params ReadOnlySpan<byte[]> words)
    {
        using var writer = new RespWriter();
        writer.ArrayHeader(words.Length + Count - from);
        foreach (var word in words)
        {
            writer.Bulk(word);
        }

        for (var i = from; i < Count; i++)
        {
            writer.Bulk(this[i]);
        }

        return writer.Written.ToArray();
    }
}

/// <summary>
/// The places of a command's arguments: eight inside the owner itself, so that most connections never rent an array,
/// and a pooled array for more. A mutable struct: keep it in a field, never copy it.
/// </summary>
internal struct RangeList
{
    private const int FewMax = 8;

    private Few _few;
    private ArgRange[]? _many;

    [InlineArray(FewMax)]
    private struct Few
    {
        private ArgRange _first;
    }

    public int Count { get; private set; }

    /// <summary>Size of the rented array, in bytes.</summary>
    public readonly int HeldBytes => (_many?.Length ?? 0) * Unsafe.SizeOf<ArgRange>();

    [UnscopedRef]
    public Span<ArgRange> Items => (_many is null ? _few : _many.AsSpan())[..Count];

    public void Clear() => Count = 0;

    public void Add(ArgRange range)
    {
        var room = Room(Count + 1);
        room[Count++] = range;
    }

    /// <summary>Makes the list <paramref name="count"/> long; the caller fills what it is given.</summary>
    [UnscopedRef]
    public Span<ArgRange> Resize(int count)
    {
        var room = Room(count);
        Count = count;
        return room[..count];
    }

    /// <summary>Empties the list and gives a rented array back.</summary>
    public void Release()
    {
        Count = 0;
        if (_many is { } many)
        {
            _many = null;
            BufferPool.Return(many);
        }
    }

    [UnscopedRef]
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<ArgRange> Room(int count)
    {
        if (_many is null)
        {
            if (count <= FewMax)
            {
                return _few;
            }
        }
        else if (count <= _many.Length)
        {
            return _many;
        }

        return Grow(count);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Span<ArgRange> Grow(int count)
    {
        var larger = BufferPool.Rent<ArgRange>(Math.Max(count, Count * 2));
        Items.CopyTo(larger);
        var outgrown = _many;
        _many = larger;
        if (outgrown is not null)
        {
            BufferPool.Return(outgrown);
        }

        return larger;
    }
}
