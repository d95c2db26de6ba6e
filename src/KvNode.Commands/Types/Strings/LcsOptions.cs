using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings;

/// <summary>The words after LCS's keys.</summary>
internal readonly record struct LcsOptions(bool AnswersLength, bool AnswersRanges, bool AnswersRangeLengths, long RangeLengthMin)
{
    /// <summary>False after the error has been written.</summary>
    public static bool TryParse(CommandArgs args, RespWriter reply, out LcsOptions options)
    {
        options = default;
        for (var i = 3; i < args.Count; i++)
        {
            var word = args[i];
            if (Ascii.EqualsIgnoreCase(word, "LEN"u8))
            {
                options = options with { AnswersLength = true };
            }
            else if (Ascii.EqualsIgnoreCase(word, "IDX"u8))
            {
                options = options with { AnswersRanges = true };
            }
            else if (Ascii.EqualsIgnoreCase(word, "WITHMATCHLEN"u8))
            {
                options = options with { AnswersRangeLengths = true };
            }
            else if (!Ascii.EqualsIgnoreCase(word, "MINMATCHLEN"u8) || ++i == args.Count)
            {
                return reply.Refuse(RespError.Syntax);
            }
            else if (!CommandNumbers.TryParse(args[i], out var length))
            {
                return reply.Refuse(RespError.NotInteger);
            }
            else
            {
                options = options with { RangeLengthMin = length };
            }
        }

        return options is not { AnswersLength: true, AnswersRanges: true }
            || reply.Refuse("ERR If you want both the length and indexes, please just use IDX."u8);
    }
}
