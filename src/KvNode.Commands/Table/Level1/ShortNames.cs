using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Level1;

/// <summary>At cluster level 1 a member, a field, and the name of a group or a consumer have at most 64 KiB.</summary>
internal static class ShortNames
{
    /// <summary>PERSISTED: it decides what entries of level 1 do.</summary>
    public const int BytesMax = 65_536;

    /// <summary>The longest name that an entry of this level may store.</summary>
    public static int BytesMaxAt(int level) => level < Since.LongNamesAndStrings ? BytesMax : StoreLimits.MemberBytesMax;

    /// <summary>False after the error: the command names a member or a field that this level does not store.</summary>
    /// <param name="args">They have passed <see cref="CommandTable.Fits"/>.</param>
    public static bool Fit(CommandSpec spec, CommandArgs args, int level, RespWriter reply) =>
        level >= Since.LongNamesAndStrings || args.Raw.Length <= BytesMax || spec.Name switch
        {
            "HSET" or "HMSET" => EachFits(args, args.Count - 2, first: 2, step: 2, "field"u8, reply),
            "HSETNX" or "HINCRBY" or "HINCRBYFLOAT" => EachFits(args, args.Count - 1, first: 2, step: 1, "field"u8, reply),
            "SADD" => EachFits(args, args.Count - 1, first: 2, step: 1, "member"u8, reply),
            "SMOVE" => EachFits(args, args.Count - 1, first: 3, step: 1, "member"u8, reply),
            "ZADD" or "ZINCRBY" => EachFits(args, args.Count - 1, first: 3, step: 2, "member"u8, reply),
            "GEOADD" => EachFits(args, args.Count - 1, first: 4, step: 3, "member"u8, reply),
            _ => true,
        };

    /// <summary>The same for the name of a group or a consumer. Its command asks while it is applied.</summary>
    public static bool Fit(ReadOnlySpan<byte> name, int level, RespWriter reply) => name.Length <= BytesMaxAt(level) || Refuse("name"u8, reply);

    /// <summary>False: at this level a pattern of SORT finds nothing for the element, because both together are too long.</summary>
    public static bool MayFind(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element, int level) =>
        level >= Since.LongNamesAndStrings || pattern.Length + element.Length <= BytesMax;

    /// <summary>Looks from the end on, because options stand before the members.</summary>
    private static bool EachFits(CommandArgs args, int last, int first, int step, ReadOnlySpan<byte> noun, RespWriter reply)
    {
        for (var i = last; i >= first; i -= step)
        {
            if (args[i].Length > BytesMax)
            {
                return Refuse(noun, reply);
            }
        }

        return true;
    }

    private static bool Refuse(ReadOnlySpan<byte> noun, RespWriter reply) =>
        reply.Refuse(RespError.Compose([.. "ERR "u8, .. noun, .. " is longer than "u8], BytesMax, " bytes"u8));
}
