using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>The libraries of functions, the same ones on every node.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 'f' library                -> source
/// 'm' library                -> of each function: flags 1, length 4, name, length 4 (-1: none), description
/// 'n' function, lower case   -> SHA-1 of the source 20, cluster level of its globals 1 (absent for level 1; no name begins with such a byte), library
/// 'g'                        -> libraries 4, functions 4, bytes 8
/// </code></remarks>
internal static class FunctionStore
{
    // A library, and a function, cost so much beside their texts.
    private const int RecordBytes = 256;

    /// <summary>The first letters of all its keys.</summary>
    public static ReadOnlySpan<byte> Letters => "fmng"u8;

    /// <summary>The first letter of the keys whose values name each function's source.</summary>
    public static ReadOnlySpan<byte> LetterOfFunctions => "n"u8;

    private static ReadOnlySpan<byte> TotalsKey => "g"u8;

    /// <summary>Whether a key of the system's database is that of a library's source.</summary>
    public static bool IsLibrary(ReadOnlySpan<byte> key) => key is [(byte)'f', ..];

    /// <summary>Finds the library of a function, whose name may be in any letter case.</summary>
    /// <param name="sha1">The name of its source.</param>
    /// <param name="level">See <see cref="LevelOf"/>.</param>
    public static bool TryFind(KeyspaceView view, ReadOnlySpan<byte> function, out string sha1, out string library, out int level)
    {
        (sha1, library, level) = ("", "", 0);
        if (function.Length > CommandLimits.FunctionNameBytesMax)
        {
            return false;
        }

        using var system = new SystemDatabase(view);
        if (!view.TryGetRecord(KeyOfFunction(Encoding.Latin1.GetString(function)), out var stored))
        {
            return false;
        }

        sha1 = Convert.ToHexStringLower(stored[..ScriptStore.NameBytes]);
        level = stored[ScriptStore.NameBytes] is Since.Redis74Replies or Since.JsonArrayMarks or Since.RedisVersionSetting ? stored[ScriptStore.NameBytes] : ClusterLevel.First;
        library = Encoding.Latin1.GetString(stored[(ScriptStore.NameBytes + (level == ClusterLevel.First ? 0 : 1))..]);
        return true;
    }

    /// <summary>The first cluster level that has the globals with which a library was loaded.</summary>
    public static int LevelOf(FunctionLibrary library) => library switch
    {
        { FollowsRedis70: true } => ClusterLevel.First,
        { LacksJsonArrayMarks: true } => Since.Redis74Replies,
        { ReportsRedis8: true } => Since.RedisVersionSetting,
        _ => Since.JsonArrayMarks,
    };

    /// <summary>The flags of a function; none if there is no such function.</summary>
    public static ScriptFlags FlagsOf(KeyspaceView view, ReadOnlySpan<byte> function)
    {
        if (!TryFind(view, function, out _, out var library, out _))
        {
            return ScriptFlags.None;
        }

        var name = Encoding.Latin1.GetString(function);
        return FunctionsOf(view, library).Find(one => one.Name.Equals(name, StringComparison.OrdinalIgnoreCase))?.Flags ?? ScriptFlags.None;
    }

    /// <summary>The source of a library that is there. Valid until the next change.</summary>
    public static ReadOnlySpan<byte> SourceOf(KeyspaceView view, string library)
    {
        using var system = new SystemDatabase(view);
        var found = view.TryGetRecord(KeyOf('f', library), out var source);
        Invariant.Check(found, "a library that has functions has a source");
        return source;
    }

    public static bool Exists(KeyspaceView view, string library)
    {
        using var system = new SystemDatabase(view);
        return library.Length <= CommandLimits.FunctionNameBytesMax && view.Exists(KeyOf('f', library));
    }

    /// <summary>The names of all libraries, in order.</summary>
    public static List<string> Names(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var keys = view.Scan(new KeyRange { Start = "f"u8, End = "g"u8, HasEnd = true });
        var names = new List<string>();
        while (keys.MoveNext())
        {
            names.Add(Encoding.Latin1.GetString(keys.Key[1..]));
        }

        return names;
    }

    public static (int Libraries, int Functions, long Bytes) Totals(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        return !view.TryGetRecord(TotalsKey, out var stored) ? default
            : (BinaryPrimitives.ReadInt32BigEndian(stored), BinaryPrimitives.ReadInt32BigEndian(stored[4..]), BinaryPrimitives.ReadInt64BigEndian(stored[8..]));
    }

    /// <summary>The functions of a library that is there, in the order in which it registered them.</summary>
    public static List<LibraryFunction> FunctionsOf(KeyspaceView view, string library)
    {
        using var system = new SystemDatabase(view);
        var functions = new List<LibraryFunction>();
        var found = view.TryGetRecord(KeyOf('m', library), out var rest);
        Invariant.Check(found, "a library has functions");
        while (!rest.IsEmpty)
        {
            var flags = (ScriptFlags)rest[0];
            rest = rest[1..];
            var name = ReadText(ref rest);
            functions.Add(new LibraryFunction(Encoding.Latin1.GetString(name!), ReadText(ref rest), flags));
        }

        return functions;
    }

    /// <summary>Adds a library whose name is free.</summary>
    /// <returns>Null, or the error; the caller takes back what was written.</returns>
    public static byte[]? Add(WriteView view, FunctionLibrary library, ReadOnlySpan<byte> source)
    {
        if (library.Name.Length > CommandLimits.FunctionNameBytesMax || library.Functions.Any(static function => function.Name.Length > CommandLimits.FunctionNameBytesMax))
        {
            return RespError.Compose("ERR the name of a library or a function has at most "u8, CommandLimits.FunctionNameBytesMax, " bytes"u8);
        }

        using var system = new SystemDatabase(view);
        if (library.Functions.FirstOrDefault(function => view.Exists(KeyOfFunction(function.Name))) is { } taken)
        {
            return Encoding.Latin1.GetBytes($"ERR Function {taken.Name} already exists");
        }

        var record = new List<byte>();
        byte[] level = library.FollowsRedis70 ? [] : [(byte)LevelOf(library)];
        byte[] owner = [.. Convert.FromHexString(Script.NameOf(source)), .. level, .. Encoding.Latin1.GetBytes(library.Name)];
        foreach (var function in library.Functions)
        {
            record.Add((byte)function.Flags);
            AddText(record, Encoding.Latin1.GetBytes(function.Name));
            AddText(record, function.Description);
            view.SetString(KeyOfFunction(function.Name), owner);
        }

        view.SetString(KeyOf('f', library.Name), source);
        view.SetString(KeyOf('m', library.Name), record.ToArray());
        var bytes = AddToTotals(view, 1, library.Functions.Count, CostOf(source.Length, record.Count, library.Functions.Count));
        return bytes <= CommandLimits.FunctionsBytesMax ? null : TooLong;
    }

    public static byte[] TooLong => RespError.Compose("ERR all libraries of functions together have at most "u8, CommandLimits.FunctionsBytesMax, " bytes"u8);

    public static void Remove(WriteView view, string library)
    {
        var functions = FunctionsOf(view, library);
        using var system = new SystemDatabase(view);
        _ = view.TryGetRecord(KeyOf('f', library), out var source);
        var sourceBytes = source.Length;
        _ = view.TryGetRecord(KeyOf('m', library), out var record);
        _ = AddToTotals(view, -1, -functions.Count, -CostOf(sourceBytes, record.Length, functions.Count));
        foreach (var function in functions)
        {
            _ = view.Remove(KeyOfFunction(function.Name));
        }

        _ = view.Remove(KeyOf('f', library));
        _ = view.Remove(KeyOf('m', library));
    }

    public static void Clear(WriteView view) => SystemDatabase.RemoveAll(view, Letters);

    private static long CostOf(int sourceBytes, int recordBytes, int functions) =>
        sourceBytes + recordBytes + ((1L + functions) * RecordBytes);

    /// <returns>All bytes.</returns>
    private static long AddToTotals(WriteView view, int libraries, int functions, long bytes)
    {
        var totals = Totals(view);
        Span<byte> stored = stackalloc byte[16];
        BinaryPrimitives.WriteInt32BigEndian(stored, totals.Libraries + libraries);
        BinaryPrimitives.WriteInt32BigEndian(stored[4..], totals.Functions + functions);
        BinaryPrimitives.WriteInt64BigEndian(stored[8..], totals.Bytes + bytes);
        view.SetString(TotalsKey, stored);
        return totals.Bytes + bytes;
    }

    private static byte[] KeyOf(char kind, string name) => [(byte)kind, .. Encoding.Latin1.GetBytes(name)];

    private static byte[] KeyOfFunction(string name) => KeyOf('n', name.ToLowerInvariant());

    private static void AddText(List<byte> record, byte[]? text)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(length, text?.Length ?? -1);
        record.AddRange(length);
        record.AddRange(text ?? []);
    }

    private static byte[]? ReadText(ref ReadOnlySpan<byte> rest)
    {
        var length = BinaryPrimitives.ReadInt32BigEndian(rest);
        rest = rest[sizeof(int)..];
        if (length < 0)
        {
            return null;
        }

        var text = rest[..length].ToArray();
        rest = rest[length..];
        return text;
    }
}
