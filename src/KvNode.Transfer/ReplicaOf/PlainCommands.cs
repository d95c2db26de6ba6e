using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Commands that a server writes to its stream or its append-only file, and that a target may only know in another form.</summary>
/// <remarks>A server writes only what has had an effect, so the conditions of a command are met.</remarks>
internal static class PlainCommands
{
    private const int NameBytesMax = 14;

    /// <param name="hasFieldTimes">The target has TTLs of hash fields, which HSET would remove.</param>
    /// <returns>The commands that have the same effect at the target, as RESP. Null: the command can stay, or is not well-formed.</returns>
    public static byte[][]? Of(CommandArgs args, bool hasFieldTimes)
    {
        Span<char> name = stackalloc char[NameBytesMax];
        return Ascii.ToUpper(args[0], name, out var length) != System.Buffers.OperationStatus.Done || args.Count < 2 ? null : name[..length] switch
        {
            "SET" when args.Count > 4 => OfSet(args),
            "MSETEX" => OfMultipleSet(args),
            "DELEX" when args.Count == 2 => [Encode("DEL"u8, args.CopyFrom(1))],
            "HGETDEL" when args.Count > 4 && Is(args[2], "FIELDS"u8) => [Encode("HDEL"u8, [args[1].ToArray(), .. args.CopyFrom(4)])],
            "HSETEX" => OfHashSet(args, hasFieldTimes),
            "XADD" or "XTRIM" => PlainStreamCommands.Of(args, isAdd: length == 4),

            // It has brought a key from another node of the source's cluster. The sync of that node may have brought it already.
            "RESTORE-ASKING" when args.Count > 3 => [OfRestore(args)],
            "RESTORE" when args.Count > 3 && LacksChecksum(args[3]) => [OfRestore(args)],
            "FUNCTION" when args.Count > 2 && Is(args[1], "RESTORE"u8) => OfFunctions(args),
            _ => null,
        };
    }

    public static byte[] Encode(ReadOnlySpan<byte> name, byte[][] words) => CommandArgs.Encode([name.ToArray(), .. words]);

    public static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> name) => Ascii.EqualsIgnoreCase(word, name);

    private static byte[][]? OfSet(CommandArgs args)
    {
        for (var i = 3; i + 1 < args.Count; i++)
        {
            if (Is(args[i], "IFEQ"u8) || Is(args[i], "IFNE"u8) || Is(args[i], "IFDEQ"u8) || Is(args[i], "IFDNE"u8))
            {
                var words = args.CopyFrom(0);
                return [CommandArgs.Encode([.. words[..i], .. words[(i + 2)..]])];
            }
        }

        return null;
    }

    /// <summary>Single keys can go to several slots, and the rules of a sync can choose among them.</summary>
    private static byte[][]? OfMultipleSet(CommandArgs args)
    {
        if (!CommandNumbers.TryParseInt(args[1], out var count) || count < 1 || count > (args.Count - 2) / 2)
        {
            return null;
        }

        var words = args.CopyFrom(2);
        var options = Array.FindAll(words[(2 * count)..], static word => !Is(word, "NX"u8) && !Is(word, "XX"u8));
        return [.. words[..(2 * count)].Chunk(2).Select(pair => Encode("SET"u8, [.. pair, .. options]))];
    }

    /// <summary>Redis 8 also writes each HINCRBYFLOAT so, with KEEPTTL.</summary>
    private static byte[][]? OfHashSet(CommandArgs args, bool hasFieldTimes)
    {
        var (at, time) = (2, Array.Empty<byte[]>());
        for (; at + 1 < args.Count && !Is(args[at], "FIELDS"u8); at++)
        {
            if (ExpiryOptions.UnitOf(args[at]) != ExpiryUnit.None)
            {
                time = [args[at].ToArray(), args[++at].ToArray()];
            }
            else if (Is(args[at], "KEEPTTL"u8))
            {
                time = hasFieldTimes ? [args[at].ToArray()] : [];
            }
            else if (!Is(args[at], "FNX"u8) && !Is(args[at], "FXX"u8))
            {
                return null;
            }
        }

        return at + 3 >= args.Count ? null
            : time.Length == 0 ? [Encode("HSET"u8, [args[1].ToArray(), .. args.CopyFrom(at + 2)])]
            : [Encode("HSETEX"u8, [args[1].ToArray(), .. time, .. args.CopyFrom(at)])];
    }

    /// <summary>Redis 8 computes none for the keys of an atomic migration.</summary>
    private static bool LacksChecksum(ReadOnlySpan<byte> payload) => payload.Length > sizeof(ulong) && !payload[^sizeof(ulong)..].ContainsAnyExcept((byte)0);

    private static byte[] OfRestore(CommandArgs args)
    {
        var words = args.CopyFrom(1);
        var payload = words[2].AsSpan();
        if (LacksChecksum(payload))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(payload[^sizeof(ulong)..], RdbPayload.Checksum(payload[..^sizeof(ulong)]));
        }

        return Encode("RESTORE"u8, [.. words, "REPLACE"u8.ToArray()]);
    }

    /// <summary>All servers write libraries in one form, and refuse only the version of a newer one.</summary>
    private static byte[][]? OfFunctions(CommandArgs args)
    {
        if (!RdbPayload.TryOpen(args[2], out var libraries, RdbVersion.Newest))
        {
            return null;
        }

        using var payload = new RespWriter { BytesMax = int.MaxValue };
        payload.Raw(libraries);
        RdbPayload.Close(payload);
        return [Encode("FUNCTION"u8, [args[1].ToArray(), payload.Written.ToArray(), .. args.CopyFrom(3)])];
    }
}
