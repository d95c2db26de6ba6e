using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Help;

/// <summary>Rows as COMMAND INFO and COMMAND DOCS show them, in Redis 7.0's shapes.</summary>
internal static class CommandDescription
{
    // In the order in which Redis lists them.
    private static readonly (CommandFlags Flag, string Name)[] FlagNames =
    [
        (CommandFlags.Write, "write"),
        (CommandFlags.ReadOnly, "readonly"),
        (CommandFlags.DenyOutOfSpace, "denyoom"),
        (CommandFlags.Admin, "admin"),
        (CommandFlags.PubSub, "pubsub"),
        (CommandFlags.NoScript, "noscript"),
        (CommandFlags.Blocking, "blocking"),
        (CommandFlags.Loading, "loading"),
        (CommandFlags.Stale, "stale"),
        (CommandFlags.SkipMonitor, "skip_monitor"),
        (CommandFlags.SkipSlowLog, "skip_slowlog"),
        (CommandFlags.Asking, "asking"),
        (CommandFlags.Fast, "fast"),
        (CommandFlags.NoAuth, "no_auth"),
        (CommandFlags.NoAsyncLoading, "no_async_loading"),
        (CommandFlags.NoMulti, "no_multi"),
        (CommandFlags.NoMandatoryKeys, "no_mandatory_keys"),
        (CommandFlags.MovableKeys, "movablekeys"),
        (CommandFlags.AllowBusy, "allow_busy"),
    ];

    /// <summary>All categories, in the order in which Redis lists them.</summary>
    public static IReadOnlyList<(AclCategories Category, string Name)> Categories { get; } =
    [
        (AclCategories.Keyspace, "keyspace"),
        (AclCategories.Read, "read"),
        (AclCategories.Write, "write"),
        (AclCategories.Set, "set"),
        (AclCategories.SortedSet, "sortedset"),
        (AclCategories.List, "list"),
        (AclCategories.Hash, "hash"),
        (AclCategories.String, "string"),
        (AclCategories.Bitmap, "bitmap"),
        (AclCategories.HyperLogLog, "hyperloglog"),
        (AclCategories.Geo, "geo"),
        (AclCategories.Stream, "stream"),
        (AclCategories.PubSub, "pubsub"),
        (AclCategories.Admin, "admin"),
        (AclCategories.Fast, "fast"),
        (AclCategories.Slow, "slow"),
        (AclCategories.Blocking, "blocking"),
        (AclCategories.Dangerous, "dangerous"),
        (AclCategories.Connection, "connection"),
        (AclCategories.Transaction, "transaction"),
        (AclCategories.Scripting, "scripting"),
        (AclCategories.Json, "json"),
        (AclCategories.Search, "search"),
        (AclCategories.Bloom, "bloom"),
        (AclCategories.TimeSeries, "timeseries"),
    ];

    private static readonly (KeyAccess Access, string Name)[] AccessNames =
    [
        (KeyAccess.ReadOnly, "RO"),
        (KeyAccess.ReadWrite, "RW"),
        (KeyAccess.Overwrite, "OW"),
        (KeyAccess.Remove, "RM"),
        (KeyAccess.Access, "access"),
        (KeyAccess.Update, "update"),
        (KeyAccess.Insert, "insert"),
        (KeyAccess.Delete, "delete"),
        (KeyAccess.Variable, "variable_flags"),
        (KeyAccess.NotKey, "not_key"),
    ];

    /// <param name="name">In any letter case.</param>
    public static AclCategories? CategoryOf(ReadOnlySpan<byte> name)
    {
        foreach (var (category, known) in Categories)
        {
            if (Ascii.EqualsIgnoreCase(name, known))
            {
                return category;
            }
        }

        return null;
    }

    /// <summary>The names of some commands and subcommands.</summary>
    public static void WriteNames(RespWriter reply, Func<CommandSpec, bool> isWanted) =>
        reply.Bulks(CommandTable.Default.All.Where(isWanted).Select(static row => row.DisplayName), Encoding.ASCII);

    /// <summary>Ten elements: name, arity, flags, first key, last key, step, ACL categories, tips, key specifications, subcommands.</summary>
    public static void WriteInfo(RespWriter reply, CommandSpec row)
    {
        reply.ArrayHeader(10);
        Bulk(reply, row.DisplayName);
        reply.Integer(row.Arity);
        WriteStatuses(reply, FlagNames.Where(pair => row.ShownFlags.HasFlag(pair.Flag)).Select(static pair => pair.Name));
        reply.Integer(row.Keys.First);
        reply.Integer(row.Keys.Last);
        reply.Integer(row.Keys.Step);
        WriteStatuses(reply, Categories.Where(pair => row.AllCategories.HasFlag(pair.Category)).Select(static pair => $"@{pair.Name}"));
        reply.Bulks(row.Tips, Encoding.ASCII, isSet: true);
        WriteKeySpecs(reply, row);

        if (row.Subcommands.Length == 0)
        {
            reply.SetHeader(0);
            return;
        }

        reply.ArrayHeader(row.Subcommands.Length);
        foreach (var subcommand in row.Subcommands)
        {
            WriteInfo(reply, subcommand);
        }
    }

    /// <summary>The name and a map: summary, since, group, complexity, and where there are any, arguments and subcommands.</summary>
    public static void WriteDocs(RespWriter reply, CommandSpec row)
    {
        var arguments = CommandSyntax.Parse(row.Syntax, row.HasKeys);
        Bulk(reply, row.DisplayName);
        reply.MapHeader(4 + (arguments.Length > 0 ? 1 : 0) + (row.Subcommands.Length > 0 ? 1 : 0));
        reply.Pair("summary"u8, row.Summary);
        reply.Pair("since"u8, row.Since);
        reply.Pair("group"u8, row.Group.Name);
        reply.Pair("complexity"u8, row.Complexity);
        if (arguments.Length > 0)
        {
            WriteArguments(reply, arguments);
        }

        if (row.Subcommands.Length > 0)
        {
            reply.Bulk("subcommands"u8);
            reply.MapHeader(row.Subcommands.Length);
            foreach (var subcommand in row.Subcommands)
            {
                WriteDocs(reply, subcommand);
            }
        }
    }

    private static void WriteArguments(RespWriter reply, CommandArgument[] arguments)
    {
        reply.Bulk("arguments"u8);
        reply.ArrayHeader(arguments.Length);
        foreach (var argument in arguments)
        {
            var isKey = argument.Type == "key";
            var flags = (argument.Optional ? 1 : 0) + (argument.Multiple ? 1 : 0);
            reply.MapHeader(2 + (isKey ? 1 : 0) + (argument.Token.Length > 0 ? 1 : 0) + (flags > 0 ? 1 : 0)
                + (argument.Arguments.Length > 0 ? 1 : 0));
            reply.Pair("name"u8, argument.Name);
            reply.Pair("type"u8, argument.Type);
            if (isKey)
            {
                reply.Pair("key_spec_index"u8, 0);
            }

            if (argument.Token.Length > 0)
            {
                reply.Pair("token"u8, argument.Token);
            }

            if (flags > 0)
            {
                reply.Bulk("flags"u8);
                WriteStatuses(reply, [.. argument.Optional ? ["optional"] : (string[])[], .. argument.Multiple ? ["multiple"] : (string[])[]]);
            }

            if (argument.Arguments.Length > 0)
            {
                WriteArguments(reply, argument.Arguments);
            }
        }
    }

    private static void WriteKeySpecs(RespWriter reply, CommandSpec row)
    {
        var keys = row.Keys;
        var isSplit = row.KeyRules.FurtherAccess != KeyAccess.None && row.KeyRules.CountAt == 0;
        reply.SetHeader((keys.First > 0 ? 1 : 0) + (isSplit ? 1 : 0) + (row.KeyRules.CountAt > 0 || row.KeyRules.StreamsWordFrom > 0 ? 1 : 0));
        if (keys.First > 0)
        {
            WriteKeySpec(reply, row, isSplit ? KeySpec.At(keys.First) : keys, row.KeyAccess);
        }

        if (isSplit)
        {
            WriteKeySpec(reply, row, keys with { First = keys.First + 1 }, row.KeyRules.FurtherAccess);
        }

        if (row.KeyRules.CountAt > 0)
        {
            WriteCountedKeySpec(reply, row);
        }

        if (row.KeyRules.StreamsWordFrom > 0)
        {
            WriteAnnouncedKeySpec(reply, row);
        }
    }

    /// <summary>Keys behind a word, and as many other words behind them.</summary>
    private static void WriteAnnouncedKeySpec(RespWriter reply, CommandSpec row)
    {
        reply.MapHeader(3);
        reply.Bulk("flags"u8);
        WriteAccess(reply, row.KeyAccess);
        reply.Bulk("begin_search"u8);
        reply.MapHeader(2);
        reply.Pair("type"u8, "keyword");
        reply.Bulk("spec"u8);
        reply.MapHeader(2);
        reply.Pair("keyword"u8, KeyPositions.Word);
        reply.Pair("startfrom"u8, row.KeyRules.StreamsWordFrom);
        reply.Bulk("find_keys"u8);
        reply.MapHeader(2);
        WriteRange(reply, last: -1, step: 1, limit: 2);
    }

    private static void WriteCountedKeySpec(RespWriter reply, CommandSpec row)
    {
        BeginKeySpec(reply, row, row.KeyRules.CountAt, row.CountedAccess);
        reply.Pair("type"u8, "keynum");
        reply.Bulk("spec"u8);
        reply.MapHeader(3);
        reply.Pair("keynumidx"u8, 0);
        reply.Pair("firstkey"u8, 1);
        reply.Pair("keystep"u8, row.KeyRules.CountStep);
    }

    private static void BeginKeySpec(RespWriter reply, CommandSpec row, int index, KeyAccess access)
    {
        reply.MapHeader(row.KeyRules.Notes.Length > 0 ? 4 : 3);
        if (row.KeyRules.Notes.Length > 0)
        {
            reply.Pair("notes"u8, row.KeyRules.Notes);
        }

        reply.Bulk("flags"u8);
        WriteAccess(reply, access);
        reply.Bulk("begin_search"u8);
        reply.MapHeader(2);
        reply.Pair("type"u8, "index");
        reply.Bulk("spec"u8);
        reply.MapHeader(1);
        reply.Pair("index"u8, index);
        reply.Bulk("find_keys"u8);
        reply.MapHeader(2);
    }

    private static void WriteKeySpec(RespWriter reply, CommandSpec row, KeySpec keys, KeyAccess access)
    {
        BeginKeySpec(reply, row, keys.First, access);
        WriteRange(reply, keys.Last < 0 ? keys.Last : keys.Last - keys.First, keys.Step, limit: 0);
    }

    /// <param name="last">Counted from the first key, or from the end when negative.</param>
    /// <param name="limit">Only this part of the words are keys: 2 for one half.</param>
    private static void WriteRange(RespWriter reply, int last, int step, int limit)
    {
        reply.Pair("type"u8, "range");
        reply.Bulk("spec"u8);
        reply.MapHeader(3);
        reply.Pair("lastkey"u8, last);
        reply.Pair("keystep"u8, step);
        reply.Pair("limit"u8, limit);
    }

    public static void WriteAccess(RespWriter reply, KeyAccess access) =>
        WriteStatuses(reply, AccessNames.Where(pair => access.HasFlag(pair.Access)).Select(static pair => pair.Name));

    private static void WriteStatuses(RespWriter reply, IEnumerable<string> names)
    {
        var all = names.ToArray();
        reply.SetHeader(all.Length);
        foreach (var name in all)
        {
            reply.SimpleString(Encoding.ASCII.GetBytes(name));
        }
    }

    private static void Bulk(RespWriter reply, string text) => reply.Bulk(Encoding.UTF8.GetBytes(text));
}
