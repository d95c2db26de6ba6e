using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>INCREX: a counter with bounds and an expiry, as a rate limiter needs it.</summary>
internal static class BoundedCounterCommands
{
    // The arithmetic of numbers with decimals, for the meter.
    private const int FloatSteps = 400;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("INCREX", -2, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "string",
            "Adds to the number at a key within bounds, and sets its expiry; returns the number and the increment that was applied.", Add)
        {
            Syntax = "key [BYINT increment | BYFLOAT increment] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound] " +
                "[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX]",
            Since = "8.8.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { ReadsFewBytes = true },
            Event = Notify,
        },
    ];

    private static ReadOnlySpan<byte> BoundsCross => "ERR LBOUND can't be greater than UBOUND"u8;

    private static ReadOnlySpan<byte> StepOverflows => "ERR applied increment would overflow"u8;

    private static void Add(ref WriteContext cx)
    {
        var error = IncrementOptions.Read(cx.Args, out var options);
        if (error.IsEmpty)
        {
            error = options.IsFloat ? AddFloat(ref cx, options) : AddInteger(ref cx, options);
        }

        if (!error.IsEmpty)
        {
            cx.Reply.Error(error);
        }
    }

    /// <returns>The error; nothing after a reply.</returns>
    private static ReadOnlySpan<byte> AddInteger(scoped ref WriteContext cx, scoped in IncrementOptions options)
    {
        var (lower, upper, number) = (long.MinValue, long.MaxValue, 0L);
        var error = options.LowerAt > 0 && !CommandNumbers.TryParse(cx.Args[options.LowerAt], out lower) ? "ERR LBOUND is not an integer or out of range"u8
            : options.UpperAt > 0 && !CommandNumbers.TryParse(cx.Args[options.UpperAt], out upper) ? "ERR UBOUND is not an integer or out of range"u8
            : lower > upper ? BoundsCross
            : default;
        if (!error.IsEmpty || !TryOpen(ref cx, options, out var exists, out var text, out var expireAtMs))
        {
            return error;
        }

        if (exists && !CommandNumbers.TryParse(StoredStrings.Short(text, CommandNumbers.TextBytesMax), out number))
        {
            return RespError.NotInteger;
        }

        var sum = (Int128)number + options.Amount;
        var bounded = (long)Int128.Clamp(sum, lower, upper);
        var isApplied = bounded == sum || options.Saturates;
        var step = isApplied ? (Int128)bounded - number : 0;
        if (step < long.MinValue || step > long.MaxValue)
        {
            return StepOverflows;
        }

        if (isApplied)
        {
            Store(ref cx, CommandNumbers.Text(bounded, stackalloc byte[CommandNumbers.TextBytesMax]), expireAtMs);
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Integer(number + (long)step);
        cx.Reply.Integer((long)step);
        return default;
    }

    /// <inheritdoc cref="AddInteger"/>
    private static ReadOnlySpan<byte> AddFloat(scoped ref WriteContext cx, scoped in IncrementOptions options)
    {
        cx.Db.Meter.Compute(FloatSteps);
        var error = ReadFloatBounds(cx.Args, options, out var lower, out var upper);
        if (!error.IsEmpty || !TryOpen(ref cx, options, out var exists, out var text, out var expireAtMs))
        {
            return error;
        }

        var number = default(ExtendedFloat);
        if (exists && !ExtendedFloat.TryParse(StoredStrings.Short(text, ExtendedFloat.TextBytesMax), out number))
        {
            return RespError.NotFloat;
        }

        var sum = number + options.FloatAmount;
        var passed = sum.IsInfinite ? (number.IsBelow(default) ? lower : upper)
            : lower is { } least && sum.IsBelow(least) ? lower
            : upper?.IsBelow(sum) == true ? upper
            : null;
        var isApplied = passed is null || options.Saturates;
        var result = isApplied ? passed ?? sum : number;
        var step = result - number;
        if (step.IsInfinite)
        {
            return number.IsInfinite ? "ERR value cannot be Infinity"u8 : result.IsInfinite ? "ERR increment would produce NaN or Infinity"u8 : StepOverflows;
        }

        var digits = result.ToText();
        if (isApplied)
        {
            Store(ref cx, digits, expireAtMs);
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Double(digits);
        cx.Reply.Double(step.ToText());
        return default;
    }

    /// <summary>A bound is null where there is none, or an infinite one.</summary>
    /// <returns>The error, or nothing.</returns>
    private static ReadOnlySpan<byte> ReadFloatBounds(CommandArgs args, scoped in IncrementOptions options, out ExtendedFloat? lower, out ExtendedFloat? upper)
    {
        (lower, upper) = (null, null);
        var lowerText = options.LowerAt > 0 ? args[options.LowerAt] : "-inf"u8;
        var upperText = options.UpperAt > 0 ? args[options.UpperAt] : "inf"u8;
        if (!ExtendedFloat.TryParse(lowerText, out var least))
        {
            return "ERR LBOUND is not a valid float"u8;
        }

        if (!ExtendedFloat.TryParse(upperText, out var most))
        {
            return "ERR UBOUND is not a valid float"u8;
        }

        lower = least.IsInfinite ? null : least;
        upper = most.IsInfinite ? null : most;
        var cross = (least.IsInfinite && lowerText[0] != '-') || (most.IsInfinite && upperText[0] == '-')
            || (!least.IsInfinite && !most.IsInfinite && most.IsBelow(least));
        return cross ? BoundsCross : default;
    }

    /// <summary>Finds the string, and the time that the key has if it is written. False after the error has been written.</summary>
    private static bool TryOpen(ref WriteContext cx, in IncrementOptions options, out bool exists, out StringValue text, out long expireAtMs)
    {
        (exists, text, expireAtMs) = (false, default, 0);
        if (options.KeepsTime && !options.Expiry.HasTime)
        {
            return cx.Reply.Refuse("ERR ENX flag requires an expiration"u8);
        }

        if (!options.Expiry.TryGetTime(ref cx, "increx", out var givenMs) || !StoredStrings.TryGet(ref cx, out exists, out text, out expireAtMs))
        {
            return false;
        }

        expireAtMs = options.SetsTime(expireAtMs) || options.Expiry.Expiry == ExpiryUnit.Never ? givenMs : expireAtMs;
        return true;
    }

    private static void Store(ref WriteContext cx, scoped ReadOnlySpan<byte> digits, long expireAtMs)
    {
        if (expireAtMs == 0 || expireAtMs > cx.NowMs)
        {
            cx.Db.SetString(cx.Args[1], digits, expireAtMs);
        }
        else
        {
            _ = cx.Db.Remove(cx.Args[1]);
        }
    }

    private static void Notify(in CommandEvents events)
    {
        _ = IncrementOptions.Read(events.Args, out var options);
        foreach (var key in events.Changed)
        {
            events.Plain(options.IsFloat ? "incrbyfloat"u8 : "incrby"u8, key);
            if (events.IsThere(key) && (options.SetsTime(key.ExpiresAt) || events.ExpiryOf(key) != key.ExpiresAt))
            {
                events.Publish(KeyEventKinds.Generic, options.Expiry.HasTime ? "expire"u8 : "persist"u8, key);
            }
        }
    }
}
