using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Level1;

/// <summary>At cluster level 1 each node stores a string whole, with all its zeros. So an offset may not make a string longer than an argument.</summary>
internal static class WholeStrings
{
    /// <summary>False after the error.</summary>
    /// <param name="args">They have passed <see cref="CommandTable.Fits"/>.</param>
    /// <param name="valueBytesMax">The same as there.</param>
    public static bool Fit(CommandSpec spec, CommandArgs args, int level, RespWriter reply, int valueBytesMax) =>
        level >= Since.LongNamesAndStrings || spec.Cost.LengthAfter is not { } lengthAfter || lengthAfter(args) <= valueBytesMax || reply.Refuse(RespError.StringTooLong);
}
