using System.Text;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings;

/// <summary>The words after INCREX's key. Each may stand once. A position is 0 where its option is missing.</summary>
internal struct IncrementOptions
{
    public bool IsFloat { get; private set; }

    public long Amount { get; private set; }

    public ExtendedFloat FloatAmount { get; private set; }

    public int LowerAt { get; private set; }

    public int UpperAt { get; private set; }

    /// <summary>A result beyond a bound becomes the bound.</summary>
    public bool Saturates { get; private set; }

    public SetOptions Expiry { get; private set; }

    /// <summary>ENX: a key that has a time keeps it.</summary>
    public bool KeepsTime { get; private set; }

    private bool HasAmount { get; set; }

    /// <returns>The error, or nothing.</returns>
    public static ReadOnlySpan<byte> Read(CommandArgs args, out IncrementOptions options)
    {
        options = new IncrementOptions { Amount = 1 };
        for (var at = 2; at < args.Count; at++)
        {
            if (options.TryTakeFlag(args[at]))
            {
                continue;
            }

            if ((++at == args.Count ? RespError.Syntax : options.TakeOperand(args, at)) is { IsEmpty: false } error)
            {
                return error;
            }
        }

        return default;
    }

    /// <summary>Whether the command gives a key a new time.</summary>
    /// <param name="expireAtMs">The key's time before; 0 = never.</param>
    public readonly bool SetsTime(long expireAtMs) => Expiry.HasTime && !(KeepsTime && expireAtMs != 0);

    private bool TryTakeFlag(ReadOnlySpan<byte> word)
    {
        if (!Saturates && Ascii.EqualsIgnoreCase(word, "SATURATE"u8))
        {
            return Saturates = true;
        }

        if (!KeepsTime && Expiry.Expiry != ExpiryUnit.Never && Ascii.EqualsIgnoreCase(word, "ENX"u8))
        {
            return KeepsTime = true;
        }

        var persists = !KeepsTime && Expiry.Expiry == ExpiryUnit.None && Ascii.EqualsIgnoreCase(word, "PERSIST"u8);
        Expiry = persists ? new SetOptions { Expiry = ExpiryUnit.Never } : Expiry;
        return persists;
    }

    /// <param name="at">The position of the operand.</param>
    /// <returns>The error, or nothing.</returns>
    private ReadOnlySpan<byte> TakeOperand(CommandArgs args, int at)
    {
        var word = args[at - 1];
        if (!HasAmount && Ascii.EqualsIgnoreCase(word, "BYINT"u8))
        {
            HasAmount = CommandNumbers.TryParse(args[at], out var amount);
            Amount = amount;
            return HasAmount ? default : "ERR Increment is not an integer or out of range"u8;
        }

        if (!HasAmount && Ascii.EqualsIgnoreCase(word, "BYFLOAT"u8))
        {
            HasAmount = IsFloat = ExtendedFloat.TryParse(args[at], out var amount);
            FloatAmount = amount;
            return !IsFloat ? "ERR Increment is not a valid float"u8 : amount.IsInfinite ? "ERR BYFLOAT increment cannot be Infinity"u8 : default;
        }

        if (LowerAt == 0 && Ascii.EqualsIgnoreCase(word, "LBOUND"u8))
        {
            LowerAt = at;
        }
        else if (UpperAt == 0 && Ascii.EqualsIgnoreCase(word, "UBOUND"u8))
        {
            UpperAt = at;
        }
        else if (Expiry.Expiry == ExpiryUnit.None && ExpiryOptions.UnitOf(word) is not ExpiryUnit.None and var unit)
        {
            Expiry = new SetOptions { Expiry = unit, ExpiryAt = at };
        }
        else
        {
            return RespError.Syntax;
        }

        return default;
    }
}
