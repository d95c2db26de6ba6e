using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

internal enum KeyConditionKind : byte
{
    None,
    IsMissing,
    Exists,
    HasValue,
    HasOtherValue,
    HasRevision,
    HasDigest,
    HasOtherDigest,
}

/// <summary>A condition on a key, without which a command does not change it.</summary>
/// <param name="OperandAt">The argument that the key is compared with; 0 for none.</param>
internal readonly record struct KeyCondition(KeyConditionKind Kind, int OperandAt)
{
    /// <summary>These came with cluster level 2.</summary>
    public bool IsOfDigest => Kind is KeyConditionKind.HasDigest or KeyConditionKind.HasOtherDigest;

    /// <summary>It fits only a string.</summary>
    public bool IsOfValue => IsOfDigest || Kind is KeyConditionKind.HasValue or KeyConditionKind.HasOtherValue;

    /// <summary>Reads <c>NX</c>, <c>XX</c>, <c>IFEQ value</c>, <c>IFNE value</c>, <c>IFDEQ digest</c>, <c>IFDNE digest</c> or
    /// <c>IFREV revision</c>. False for other words, and where the operand is missing.</summary>
    /// <param name="at">Position of the word; afterwards, of its last argument.</param>
    public static bool TryRead(CommandArgs args, ref int at, out KeyCondition condition)
    {
        var kind = KindOf(args[at]);
        var hasOperand = kind > KeyConditionKind.Exists;
        if (kind == KeyConditionKind.None || (hasOperand && at + 1 == args.Count))
        {
            condition = default;
            return false;
        }

        condition = new KeyCondition(kind, hasOperand ? ++at : 0);
        return true;
    }

    /// <summary>Tests the command's first key, which was just read. False after the error has been written.</summary>
    public bool TryTest(ref WriteContext cx, bool exists, StringValue value, ValueKind valueKind, out bool holds)
    {
        switch (Kind)
        {
            case KeyConditionKind.IsMissing:
                holds = !exists;
                return true;
            case KeyConditionKind.Exists:
                holds = exists;
                return true;
            case KeyConditionKind.HasRevision:
                return TryTestRevision(ref cx, out holds);
            case KeyConditionKind.HasValue or KeyConditionKind.HasOtherValue:
                var isSame = exists && value.SequenceEqual(cx.Args[OperandAt]);
                holds = isSame == (Kind == KeyConditionKind.HasValue);
                return !exists || valueKind == ValueKind.String || cx.Reply.Refuse(RespError.WrongType);
            case KeyConditionKind.HasDigest or KeyConditionKind.HasOtherDigest:
                holds = Kind == KeyConditionKind.HasOtherDigest;
                return !exists || (valueKind == ValueKind.String ? TryTestDigest(ref cx, value, out holds) : cx.Reply.Refuse(RespError.WrongType));
            default:
                holds = true;
                return true;
        }
    }

    private bool TryTestDigest(ref WriteContext cx, StringValue value, out bool holds)
    {
        holds = false;
        if (cx.Args[OperandAt].Length != StringDigest.Digits)
        {
            return cx.Reply.Refuse("ERR must be exactly 16 hexadecimal characters"u8);
        }

        var digest = StringDigest.Of(value, cx.Db.Meter, stackalloc byte[StringDigest.Digits]);
        holds = Ascii.EqualsIgnoreCase(digest, cx.Args[OperandAt]) == (Kind == KeyConditionKind.HasDigest);
        return true;
    }

    private bool TryTestRevision(ref WriteContext cx, out bool holds)
    {
        // A key that does not exist has revision 0.
        _ = cx.Db.TryGetInfo(cx.Args[1], out var info);
        var isNumber = CommandNumbers.TryParse(cx.Args[OperandAt], out var revision) && revision >= 0;
        holds = info.Revision == revision;
        return isNumber || cx.Reply.Refuse(RespError.NotInteger);
    }

    private static KeyConditionKind KindOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "NX"u8) ? KeyConditionKind.IsMissing
        : Ascii.EqualsIgnoreCase(word, "XX"u8) ? KeyConditionKind.Exists
        : word.Length < 4 ? KeyConditionKind.None
        : Ascii.EqualsIgnoreCase(word, "IFEQ"u8) ? KeyConditionKind.HasValue
        : Ascii.EqualsIgnoreCase(word, "IFNE"u8) ? KeyConditionKind.HasOtherValue
        : Ascii.EqualsIgnoreCase(word, "IFREV"u8) ? KeyConditionKind.HasRevision
        : Ascii.EqualsIgnoreCase(word, "IFDEQ"u8) ? KeyConditionKind.HasDigest
        : Ascii.EqualsIgnoreCase(word, "IFDNE"u8) ? KeyConditionKind.HasOtherDigest
        : KeyConditionKind.None;

    /// <summary>The options compare the key's value, so the reply reveals it.</summary>
    public static bool Compares(CommandArgs args, int from, int level) =>
        args.HasWord(from, "IFEQ"u8) || args.HasWord(from, "IFNE"u8)
        || (level >= Since.Redis8Commands && (args.HasWord(from, "IFDEQ"u8) || args.HasWord(from, "IFDNE"u8)));
}
