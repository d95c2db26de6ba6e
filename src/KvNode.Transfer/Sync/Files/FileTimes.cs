using System.Buffers;
using System.Text;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Files;

/// <summary>Moves the times in the commands of a file far away, for keys and for fields. Redis lets nothing expire while it loads a file, because
/// a later command may extend a time that has passed by now.</summary>
/// <remarks>A relative time stays relative, so a target that knows the command knows the new one too.</remarks>
/// <param name="isIncrement">The target has earlier times of the same keys, which are not held.</param>
internal sealed class FileTimes(bool isIncrement)
{
    private const int NameBytesMax = 10;

    /// <summary>A time of a key is held.</summary>
    public bool HoldsKeys { get; private set; }

    /// <summary>A time of a field is held.</summary>
    public bool HoldsFields { get; private set; }

    /// <returns>False: the command has no time that could pass, and nothing was written.</returns>
    public bool TryHold(CommandArgs args, RespWriter target)
    {
        var time = Find(args);
        if (time.At == 0 || time.At >= args.Count || !CommandNumbers.TryParse(args[time.At], out var amount) || (amount <= 0 && time.MustBePositive))
        {
            return false;
        }

        var (unitMs, isMoment) = (time.Unit is ExpiryUnit.Seconds or ExpiryUnit.AtSeconds ? 1000 : 1, time.Unit is ExpiryUnit.AtSeconds or ExpiryUnit.AtMilliseconds);
        var (shift, heldMax) = time.IsOfField ? (SuspendedFieldTtls.Shift, SuspendedFieldTtls.HeldMax) : (SuspendedTtls.Shift, SuspendedTtls.Shift);
        if (amount >= (isMoment ? heldMax : heldMax / 2) / unitMs)
        {
            return false;
        }

        var words = args.CopyFrom(0);
        words[time.At] = CommandNumbers.Text((Math.Max(amount, 0) * unitMs) + shift);
        words[time.Name is null ? time.At - 1 : 0] = Encoding.ASCII.GetBytes(time.Name ?? (isMoment ? "PXAT" : "PX"));

        // A server writes what has had an effect. A held time cannot be compared with one that is not.
        var dropsCondition = isIncrement && time.Name?.Contains("EXPIRE", StringComparison.Ordinal) == true && args.Count > 3
            && (Ascii.EqualsIgnoreCase(args[3], "GT"u8) || Ascii.EqualsIgnoreCase(args[3], "LT"u8));
        target.Command(dropsCondition ? [.. words[..3], .. words[4..]] : words);
        (HoldsKeys, HoldsFields) = (HoldsKeys || !time.IsOfField, HoldsFields || time.IsOfField);
        return true;
    }

    private static Time Find(CommandArgs args)
    {
        Span<char> name = stackalloc char[NameBytesMax];
        return Ascii.ToUpper(args[0], name, out var length) != OperationStatus.Done ? default : name[..length] switch
        {
            "EXPIRE" => new(2, ExpiryUnit.Seconds, "PEXPIRE"),
            "PEXPIRE" => new(2, ExpiryUnit.Milliseconds, "PEXPIRE"),
            "EXPIREAT" => new(2, ExpiryUnit.AtSeconds, "PEXPIREAT"),
            "PEXPIREAT" => new(2, ExpiryUnit.AtMilliseconds, "PEXPIREAT"),
            "SETEX" => new(2, ExpiryUnit.Seconds, "PSETEX") { MustBePositive = true },
            "PSETEX" => new(2, ExpiryUnit.Milliseconds, "PSETEX") { MustBePositive = true },
            "RESTORE" => new(2, args.HasWord(4, "ABSTTL"u8) ? ExpiryUnit.AtMilliseconds : ExpiryUnit.Milliseconds, "RESTORE") { MustBePositive = true },
            "SET" => OptionIn(args, first: 3, wordsOfField: 0) with { MustBePositive = true },
            "GETEX" or "INCREX" => OptionIn(args, first: 2, wordsOfField: 0) with { MustBePositive = true },
            "HEXPIRE" => new(2, ExpiryUnit.Seconds, "HPEXPIRE") { IsOfField = true },
            "HPEXPIRE" => new(2, ExpiryUnit.Milliseconds, "HPEXPIRE") { IsOfField = true },
            "HEXPIREAT" => new(2, ExpiryUnit.AtSeconds, "HPEXPIREAT") { IsOfField = true },
            "HPEXPIREAT" => new(2, ExpiryUnit.AtMilliseconds, "HPEXPIREAT") { IsOfField = true },
            "HGETEX" => OptionIn(args, first: 2, wordsOfField: 1) with { IsOfField = true },
            "HSETEX" => OptionIn(args, first: 2, wordsOfField: 2) with { IsOfField = true },
            _ => default,
        };
    }

    /// <summary>Finds the time behind EX, PX, EXAT or PXAT. A field may have such a name too.</summary>
    private static Time OptionIn(CommandArgs args, int first, int wordsOfField)
    {
        for (long at = first; at + 1 < args.Count; at++)
        {
            var i = (int)at;
            if (ExpiryOptions.UnitOf(args[i]) is not ExpiryUnit.None and var unit)
            {
                return new Time(i + 1, unit, Name: null);
            }

            if (Ascii.EqualsIgnoreCase(args[i], "FIELDS"u8) && CommandNumbers.TryParseInt(args[i + 1], out var fields) && fields > 0)
            {
                at += 1 + ((long)fields * wordsOfField);
            }
        }

        return default;
    }

    /// <param name="At">Its place among the words; 0: there is none.</param>
    /// <param name="Name">The command that takes the time in milliseconds; null: an option before it names the unit.</param>
    private readonly record struct Time(int At, ExpiryUnit Unit, string? Name)
    {
        public bool IsOfField { get; init; }

        /// <summary>Any other number is an error, or means that there is no time.</summary>
        public bool MustBePositive { get; init; }
    }
}
