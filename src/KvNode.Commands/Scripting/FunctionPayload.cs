using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>All libraries as bytes that every Redis from 7.0 on can read, and back: FUNCTION DUMP and FUNCTION RESTORE.</summary>
/// <remarks><code>
/// F5, source   for each library; then as <see cref="RdbPayload"/>
/// </code></remarks>
internal static class FunctionPayload
{
    private const byte LibraryCode = 0xF5;

    private enum Policy
    {
        Append,
        Replace,
        Flush,
    }

    public static void Dump(ref ReadContext cx)
    {
        using var payload = new RespWriter { BytesMax = cx.Reply.BytesMax };
        Write(payload, cx.Db, FunctionStore.Names(cx.Db));
        RdbPayload.Close(payload);
        cx.Reply.Bulk(payload.Written);
    }

    /// <summary>Writes libraries as they stand in a payload and in an RDB file.</summary>
    public static void Write(RespWriter to, KeyspaceView view, List<string> names)
    {
        foreach (var name in names)
        {
            RdbWriter.WriteType(to, LibraryCode);
            RdbWriter.WriteString(to, FunctionStore.SourceOf(view, name));
        }
    }

    public static void Restore(ref WriteContext cx)
    {
        if (cx.Args.Count > 4)
        {
            RespError.WrongSubcommandArity(cx.Reply, cx.Args[0], cx.Args[1]);
        }
        else if (!TryReadPolicy(cx.Args, out var policy))
        {
            cx.Reply.Error("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."u8);
        }
        else if (!RdbPayload.TryOpen(cx.Args[2], out var bytes, new RdbRules(cx.Level).NewestVersion))
        {
            cx.Reply.Error("ERR DUMP payload version or checksum are wrong"u8);
        }
        else if (ReadLibraries(bytes, cx, out var libraries) is { } wrong)
        {
            cx.Reply.Error(wrong);
        }
        else
        {
            var mark = cx.Db.Mark();
            if (Store(cx.Db, libraries, policy) is { } refusal)
            {
                cx.Db.UndoTo(mark);
                cx.Reply.Error(refusal);
            }
            else
            {
                cx.Reply.Ok();
            }
        }
    }

    private static bool TryReadPolicy(CommandArgs args, out Policy policy)
    {
        policy = Policy.Append;
        if (args.Count == 3 || Ascii.EqualsIgnoreCase(args[3], "APPEND"u8))
        {
            return true;
        }

        policy = Ascii.EqualsIgnoreCase(args[3], "REPLACE"u8) ? Policy.Replace : Policy.Flush;
        return policy == Policy.Replace || Ascii.EqualsIgnoreCase(args[3], "FLUSH"u8);
    }

    /// <summary>Loads all libraries of a payload. Together they may take as long as one script.</summary>
    /// <returns>Null, or the error.</returns>
    private static byte[]? ReadLibraries(
        ReadOnlySpan<byte> bytes, in WriteContext cx, out List<(FunctionLibrary Library, byte[] Source)> libraries)
    {
        libraries = [];
        using var scratch = new RdbScratch();
        var reader = new RdbReader(bytes);
        var budget = FunctionCommands.BudgetOf(cx);
        var total = 0L;
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadByte(out var code) || code != LibraryCode)
            {
                return "ERR given type is not a function"u8.ToArray();
            }

            var ahead = reader;
            if (!ahead.TrySkipString(out var length))
            {
                return "ERR Failed loading library payload"u8.ToArray();
            }

            if (length > CommandLimits.ScriptBytesMax)
            {
                return ScriptCommands.TooLong;
            }

            total += length;
            if (total > CommandLimits.FunctionsBytesMax)
            {
                // A packed payload may be many times as long, and each library takes memory before it is stored.
                return FunctionStore.TooLong;
            }

            if (!reader.TryReadString(scratch, out var source))
            {
                return "ERR Failed loading library payload"u8.ToArray();
            }

            if (FunctionCommands.Load(cx, source, ref budget, out var error) is not { } library)
            {
                return error;
            }

            if (libraries.Exists(other => other.Library.Name == library.Name))
            {
                return FunctionCommands.LibraryExists(library.Name);
            }

            libraries.Add((library, source.ToArray()));
        }

        return null;
    }

    private static byte[]? Store(WriteView view, List<(FunctionLibrary Library, byte[] Source)> libraries, Policy policy)
    {
        if (policy == Policy.Flush)
        {
            FunctionStore.Clear(view);
        }

        foreach (var (library, _) in libraries)
        {
            if (!FunctionStore.Exists(view, library.Name))
            {
                continue;
            }

            if (policy == Policy.Append)
            {
                return Encoding.Latin1.GetBytes($"ERR Library {library.Name} already exists");
            }

            FunctionStore.Remove(view, library.Name);
        }

        foreach (var (library, source) in libraries)
        {
            if (FunctionStore.Add(view, library, source) is { } error)
            {
                return error;
            }
        }

        return null;
    }
}
