using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>MEMORY PREFIXES.</summary>
internal static class PrefixCommands
{
    private const int CountDefault = 10;

    // Its answer is a node's own, and within a transaction or a script it would keep all writes waiting.
    private const CommandFlags Flags = CommandFlags.Admin | CommandFlags.Slow | CommandFlags.NoScript | CommandFlags.NoMulti;

    public static ChunkedCommand Row { get; } = new("MEMORY|PREFIXES", -2, KeySpec.None, Flags, "server",
        "Returns the largest prefixes of keys, up to the next colon, with their keys and bytes.", AnswerAsync)
    {
        Syntax = "[prefix] [COUNT count]",
        Since = "1.6.0",
        Level = Since.Namespaces,
        Complexity = "O(N) for up to 10,000 keys. Beyond that it samples, and takes about the same time for any number.",
        Tips = ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],

        // With this flag, the rule +@read would grant it.
        HiddenFlags = CommandFlags.ReadOnly,
        Check = static (args, reply) => TryRead(args, reply, out _, out _),
        Reach = new() { HasUnnamedKeys = true, NeedsAllKeys = static _ => true, Right = UnnamedRight.ReadAll },
        Routing = new() { Crossing = Crossing.Prefixes },
    };

    /// <summary>The error in the place of an empty list, if the prefix looks like a pattern. ON THE WIRE: a front compares it.</summary>
    public static ReadOnlySpan<byte> StarError => "ERR no key begins with this prefix. A prefix is plain text and no pattern, so leave out the '*' at its end"u8;

    /// <summary>A prefix may be the word COUNT, so the number of the arguments tells whether there is one.</summary>
    /// <returns>False after the error has been written.</returns>
    public static bool TryRead(CommandArgs args, RespWriter reply, out byte[] prefix, out long count)
    {
        prefix = args.Count % 2 == 1 ? args[2].ToArray() : [];
        count = CountDefault;
        if (args.Count <= 3)
        {
            return true;
        }

        if (args.Count > 5 || !Ascii.EqualsIgnoreCase(args[args.Count - 2], "COUNT"u8))
        {
            return reply.Refuse(RespError.Syntax);
        }

        if (!CommandNumbers.TryParse(args[args.Count - 1], out count))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        return count > 0 || reply.Refuse("ERR COUNT must be greater than 0"u8);
    }

    /// <summary>Keys may contain a star, so it counts as a mistake only if no key has it.</summary>
    public static void Write(RespWriter reply, byte[] prefix, PrefixSize[] rows, long count)
    {
        if (rows.Length == 0 && prefix is [.., (byte)'*'])
        {
            reply.Error(StarError);
            return;
        }

        PrefixSize.Write(reply, rows, count);
    }

    private static async ValueTask AnswerAsync(ChunkedContext cx)
    {
        // The gate has refused that already. But an entry of the log must end no node, whatever it holds.
        if (cx.IsWithinStep)
        {
            cx.Reply.Error("ERR Command not allowed inside a transaction"u8);
            return;
        }

        if (!TryRead(CommandReader.Parse(CommandArgs.Encode(cx.Args)), cx.Reply, out var prefix, out var count))
        {
            return;
        }

        var rows = prefix.Length > StoreLimits.KeyBytesMax ? [] : await new PrefixSurvey((StoreReadView)cx.Db, prefix, cx.PauseAsync).RunAsync();
        Write(cx.Reply, prefix, rows, count);
    }
}
