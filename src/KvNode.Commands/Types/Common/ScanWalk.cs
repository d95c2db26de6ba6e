using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>One call of SCAN or HSCAN: where it begins, how far it goes, and what it has found.</summary>
/// <remarks>A call looks at COUNT keys or fields, as in Redis, but never at more than <see cref="StretchBytes"/> allow: it runs on the
/// thread that serves all clients. Only a scan that is overdue (<see cref="ScanProgress"/>) goes further. One thread at a time.</remarks>
internal sealed class ScanWalk(ScanCursors cursors, KeyspaceView view, int level = ClusterLevel.OfThisProgram) : IDisposable
{
    /// <summary>Bytes of keys that a walk visits before it lets others run. The longest pattern takes 15 ns a byte.</summary>
    public const int StretchBytes = 128 * 1024;

    /// <summary>The cost of a visit beside the key's bytes, in bytes.</summary>
    public const int VisitBytes = 64;

    /// <summary>Reply bytes gathered before the client is asked to take them.</summary>
    public const int DrainBytes = 64 * 1024;

    private const int DefaultCount = 10;

    // A writer that has got no more bytes still has its first buffer.
    private const int SpareBytesMax = 3 * 1024;

    [ThreadStatic]
    private static RespWriter? t_spare;

    // RESP2, because a scan answers a score as a bulk string in RESP3 too.
    private readonly RespWriter _found = TakeWriter();
    private ulong _cursor;
    private byte[] _start = [];
    private byte[]? _end;
    private KeyMatcher? _matcher;
    private byte[]? _type;
    private long _count = DefaultCount;
    private long _visited;
    private int _visitedBytes;
    private int _elements;
    private ulong _next;
    private ScanProgress _progress;
    private bool _takesAll;

    // Names that this call has met, deleted ones too.
    private int _steps;

    // Of the name that was visited last: its length, and its bytes if it is longer than a key.
    private int _lastLength;
    private byte[] _lastLong = [];

    /// <summary>The names that this call and the following ones may find.</summary>
    public KeyRange Range => new() { Start = _start, End = _end, HasEnd = _end is not null };

    /// <summary>The option by which this command leaves out values or scores; null: it has none.</summary>
    public string? NamesOnlyWord { get; init; }

    /// <summary>The client has given that option.</summary>
    public bool IsNamesOnly { get; private set; }

    public bool WantsAllTypes => _type is null;

    /// <summary>The caller must call <see cref="SetSize"/> before the walk.</summary>
    public bool NeedsSize => _progress.NeedsSize;

    /// <summary>Reads a cursor as Redis does. Redis 7.0 also takes an empty or a negative one. False after the error has been written.</summary>
    public static bool TryParseCursor(ReadOnlySpan<byte> text, RespWriter reply, out ulong cursor)
    {
        cursor = 0;
        text = reply.FollowsRedis70 ? text : text.TrimStart(" \t\n\v\f\r"u8);
        var isNegative = text.StartsWith("-"u8);
        var digits = isNegative || text.StartsWith("+"u8) ? text[1..] : text;
        var isNumber = !digits.IsEmpty && char.IsAsciiDigit((char)digits[0])
            && Utf8Parser.TryParse(digits, out cursor, out var consumed) && consumed == digits.Length;
        if (reply.FollowsRedis70 ? isNumber || text.IsEmpty : isNumber && (!isNegative || cursor == 0))
        {
            cursor = isNegative ? 0 - cursor : cursor;
            return true;
        }

        return reply.Refuse("ERR invalid cursor"u8);
    }

    /// <summary>The COUNT of a SCAN whose options are known to be valid.</summary>
    /// <param name="optionsAt">Position of the first option among the arguments.</param>
    public static long CountIn(CommandArgs args, int optionsAt)
    {
        long count = DefaultCount;
        for (var i = optionsAt; i + 1 < args.Count; i += 2)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "COUNT"u8) && CommandNumbers.TryParse(args[i + 1], out var given))
            {
                count = given;
            }
        }

        return count;
    }

    /// <summary>Reads the options and finds the walk's position. False after the error has been written.</summary>
    /// <param name="optionsAt">Position of the first option among the arguments.</param>
    public bool TryBegin(CommandArgs args, int optionsAt, bool hasTypes, ulong cursor, RespWriter reply)
    {
        (_found.BytesMax, _found.FollowsRedis70) = (reply.BytesMax, reply.FollowsRedis70);
        for (var i = optionsAt; i < args.Count; i++)
        {
            var word = args[i];
            if (!reply.FollowsRedis70 && NamesOnlyWord is not null && Ascii.EqualsIgnoreCase(word, NamesOnlyWord))
            {
                IsNamesOnly = true;
                continue;
            }

            if (i + 1 < args.Count && Ascii.EqualsIgnoreCase(word, "MATCH"u8) && !CommandGlob.Fits(args[i + 1], reply))
            {
                return false;
            }

            var error = !reply.FollowsRedis70 && Ascii.EqualsIgnoreCase(word, "NOVALUES"u8) ? "ERR NOVALUES option can only be used in HSCAN"u8
                : ++i < args.Count ? ReadOption(word, args[i], hasTypes)
                : RespError.Syntax;
            if (!error.IsEmpty)
            {
                return reply.Refuse(error);
            }
        }

        _cursor = cursor;
        if (cursors.TryFind(cursor, out var next, out _progress) || ScriptCursors.TryAdopt(view, cursor, cursors, out next, out _progress))
        {
            _start = next.AsSpan().SequenceCompareTo(_start) > 0 ? next : _start;
        }
        else if (!ScanCursors.MayBeginAnew(cursor))
        {
            return reply.Refuse("ERR the cursor was lost too often, begin again with 0"u8);
        }

        return true;
    }

    /// <summary>The call looks at so many keys or fields, if it may.</summary>
    public void CountAtLeast(long count) => _count = Math.Max(_count, count);

    /// <summary>The collection is small, and this call returns all of it.</summary>
    public void TakeAll() => _takesAll = true;

    /// <summary>The database or the collection has so many names now.</summary>
    public void SetSize(long names) => _progress = NeedsSize ? _progress.WithSize(names) : _progress;

    /// <summary>True if this call still looks at a key or field. If not, the next call begins with it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryVisit(ReadOnlySpan<byte> name)
    {
        // The extra names of an overdue scan only raise these limits.
        var mayBeFull = _visited >= _count || _visitedBytes >= StretchBytes || _found.Length >= DrainBytes;
        if (mayBeFull && TryEndAt(name))
        {
            return false;
        }

        _steps++;
        _visitedBytes += VisitBytes + name.Length;
        _lastLength = name.Length;
        if (name.Length > StoreLimits.KeyBytesMax)
        {
            _lastLong = name.ToArray();
        }

        return true;
    }

    /// <summary>True if a key or field that exists is wanted.</summary>
    public bool Matches(ReadOnlySpan<byte> name)
    {
        _visited++;
        return _matcher is null || MatchesPattern(_matcher, name);
    }

    public bool IsWanted(ValueKind kind) => WantsAllTypes || Ascii.EqualsIgnoreCase(_type, DataType.Of(kind).Name);

    public void Add(ReadOnlySpan<byte> element)
    {
        _found.Bulk(element);
        _elements++;
    }

    public void Add(ReadOnlySpan<byte> stored, ValueWriter write)
    {
        write(_found, stored);
        _elements++;
    }

    /// <summary>Writes the cursor of the next call, 0 when there is none, and what was found.</summary>
    public void Answer(RespWriter reply)
    {
        Span<byte> digits = stackalloc byte[20];
        _ = Utf8Formatter.TryFormat(_next, digits, out var length);
        reply.ArrayHeader(2);
        reply.Bulk(digits[..length]);
        reply.ArrayHeader(_elements);
        reply.Raw(_found.Written);
    }

    public void Dispose()
    {
        if (_found.Length > SpareBytesMax)
        {
            _found.Dispose();
        }

        _found.Reset();
        t_spare = _found;
    }

    private static RespWriter TakeWriter()
    {
        var writer = t_spare ?? new RespWriter();
        t_spare = null;
        return writer;
    }

    private bool MatchesPattern(KeyMatcher matcher, ReadOnlySpan<byte> name)
    {
        if (name.Length > CommandLimits.PromptBytesMax && view.IsPrompt)
        {
            throw new LongWalkException("a pattern meets a long name");
        }

        view.Meter.Compute(matcher.StepsFor(name.Length));
        return matcher.Matches(name);
    }

    /// <summary>Gives out the cursor of the next call, if this one is full.</summary>
    private bool TryEndAt(ReadOnlySpan<byte> name)
    {
        var extra = _progress.ExtraNames;
        var isFull = _visited - extra >= _count || _visitedBytes >= StretchBytes + (extra * VisitBytes) || _found.Length >= DrainBytes + (extra * VisitBytes);
        if (!isFull || _takesAll)
        {
            return false;
        }

        // Deleted names count as far as they have kept the call from reaching its COUNT.
        var progress = _progress with { Visited = _progress.Visited + Math.Min(_steps - extra, _count) + extra };
        _next = cursors.Remember(_cursor, PositionOf(name), level >= Since.ScriptsReadAsClients ? progress : null);
        return true;
    }

    /// <summary>The start of the next call. Of a name that is longer than a key, a beginning that comes after the last name is enough.</summary>
    private ReadOnlySpan<byte> PositionOf(ReadOnlySpan<byte> name)
    {
        if (name.Length <= StoreLimits.KeyBytesMax)
        {
            return name;
        }

        var shared = _lastLength > StoreLimits.KeyBytesMax ? name.CommonPrefixLength(_lastLong) : _lastLength;
        return name[..(shared + 1)];
    }

    /// <summary>Returns the error, or nothing.</summary>
    private ReadOnlySpan<byte> ReadOption(ReadOnlySpan<byte> word, ReadOnlySpan<byte> operand, bool hasTypes)
    {
        if (Ascii.EqualsIgnoreCase(word, "COUNT"u8))
        {
            return !CommandNumbers.TryParse(operand, out _count) ? RespError.NotInteger : _count < 1 ? RespError.Syntax : default;
        }

        if (Ascii.EqualsIgnoreCase(word, "MATCH"u8))
        {
            ReadPattern(operand);
            return default;
        }

        if (!hasTypes || !Ascii.EqualsIgnoreCase(word, "TYPE"u8))
        {
            return RespError.Syntax;
        }

        _type = operand.ToArray();
        return default;
    }

    private void ReadPattern(ReadOnlySpan<byte> pattern)
    {
        var range = KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]);
        _start = range.Start.ToArray();
        _end = range.HasEnd ? range.End.ToArray() : null;
        _matcher = KeyPattern.MatchesAll(pattern) ? null : new KeyMatcher(pattern);
    }
}
