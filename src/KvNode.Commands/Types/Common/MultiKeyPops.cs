using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>Takes elements from an end of one value, and answers with the key and them.</summary>
/// <param name="count">Null: one element, and not in an array.</param>
/// <returns>False when there is no such key: nothing was answered. A key of another type is answered.</returns>
internal delegate bool PopHandler(ref WriteContext cx, ReadOnlySpan<byte> key, bool isFront, long? count);

/// <summary>The cost of LMPOP and its like.</summary>
/// <param name="countAt">The argument that says how many keys follow it.</param>
internal delegate long PopWork(CommandArgs args, KeyspaceView view, int countAt);

/// <summary>Names the records that a pop reads, as a <see cref="RecordFinder"/> does.</summary>
internal delegate void PopRecords(KeyspaceView view, ReadOnlySpan<byte> key, bool isFront, long count);

/// <summary>An end of a value: the word that names it in a command, and the keyspace event of a pop there.</summary>
internal readonly record struct PopEnd(string Word, string Event);

/// <summary>The commands of one type that pop from the first of several keys that exists: LMPOP, BLMPOP, BLPOP and their like.</summary>
/// <remarks>A blocking form runs when there may be an element, and never waits here.</remarks>
/// <param name="length">The number of elements at a key.</param>
internal sealed class MultiKeyPops(ValueKind tag, CommandGroup group, PopEnd front, PopEnd back, PopHandler pop, ServedCount length, PopWork work, PopRecords records)
{
    private const KeyAccess Takes = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete;

    /// <summary>For a command whose last argument is its timeout.</summary>
    public WaitRule Wait { get; } = new(tag, WaitRule.SecondsAtEnd, length);

    /// <summary>LMPOP, or with a timeout before the keys BLMPOP.</summary>
    public WriteCommand CountedRow(string name, string summary, string complexity, bool isBlocking, int plainArgumentsMax)
    {
        var countAt = isBlocking ? 2 : 1;
        var flags = CommandFlags.MovableKeys | (isBlocking ? CommandFlags.Blocking : CommandFlags.None);
        return new(name, -3 - countAt, KeySpec.None, flags, group, summary, (ref cx) => PopCounted(ref cx, countAt, isBlocking))
        {
            Syntax = $"{(isBlocking ? "timeout " : "")}numkeys key [key ...] <{front.Word} | {back.Word}> [COUNT count]",
            Complexity = complexity,
            Since = "7.0.0",
            KeyRules = new() { CountAt = countAt },
            KeyAccess = Takes,
            Space = SpaceUse.Takes,
            Cost = new()
            {
                LeavesItems = true,
                PlainArgumentsMax = plainArgumentsMax,
                Work = (args, view) => work(args, view, countAt),
                Records = (args, keyAt, view) => WarmCounted(args, keyAt, view, countAt),
            },
            Wait = isBlocking ? new WaitRule(tag, TryReadTimeout, length) : null,
            Event = KeyEvent.Popping(countAt, back.Word, back.Event, otherwise: front.Event),
        };
    }

    /// <summary>BLPOP or BRPOP.</summary>
    public WriteCommand BlockingRow(string name, string summary, string complexity, string since, CommandFlags flags, BudgetRule budget, bool isFront) =>
        new(name, -3, new KeySpec(1, -2, 1), flags | CommandFlags.Blocking, group, summary, (ref cx) => PopOne(ref cx, isFront))
        {
            Syntax = "key [key ...] timeout",
            Complexity = complexity,
            Since = since,
            KeyAccess = Takes,
            Space = SpaceUse.Takes,
            Budget = budget,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Records = (args, keyAt, view) => records(view, args[keyAt], isFront, count: 1) },
            Wait = Wait,
            Event = KeyEvent.Emptying((isFront ? front : back).Event),
        };

    /// <summary>For a pop with the arguments <c>key [count]</c>.</summary>
    public RecordFinder RecordsOfOne(bool isFront) =>
        (args, keyAt, view) => records(view, args[keyAt], isFront, args.Count > 2 && CommandNumbers.TryParse(args[2], out var count) ? count : 1);

    /// <summary>Reads <c>numkeys key [key ...] end [COUNT count]</c>. False after the error.</summary>
    /// <param name="countAt">The argument that says how many keys follow it.</param>
    public bool TryRead(CommandArgs args, int countAt, RespWriter reply, out int keys, out bool isFront, out long count)
    {
        (isFront, count) = (false, 1);
        if (!CommandNumbers.TryParseInt(args[countAt], out keys) || keys <= 0)
        {
            return reply.Refuse("ERR numkeys should be greater than 0"u8);
        }

        var at = (long)countAt + keys + 1;
        var hasEnd = at < args.Count && (at + 1 == args.Count || (at + 3 == args.Count && Ascii.EqualsIgnoreCase(args[^2], "COUNT"u8)));
        isFront = hasEnd && Ascii.EqualsIgnoreCase(args[(int)at], front.Word);
        if (!hasEnd || (!isFront && !Ascii.EqualsIgnoreCase(args[(int)at], back.Word)))
        {
            return reply.Refuse(RespError.Syntax);
        }

        return at + 1 == args.Count || (CommandNumbers.TryParse(args[^1], out count) && count > 0)
            || reply.Refuse("ERR count should be greater than 0"u8);
    }

    private bool TryReadTimeout(CommandArgs args, out long milliseconds)
    {
        using var nobody = new RespWriter();
        return WaitRule.SecondsAtStart(args, out milliseconds) && TryRead(args, countAt: 2, nobody, out _, out _, out _);
    }

    private void WarmCounted(CommandArgs args, int keyAt, KeyspaceView view, int countAt)
    {
        using var nobody = new RespWriter();
        if (TryRead(args, countAt, nobody, out _, out var isFront, out var count))
        {
            records(view, args[keyAt], isFront, count);
        }
    }

    private void PopCounted(ref WriteContext cx, int countAt, bool isBlocking)
    {
        if ((!isBlocking || WaitRule.TryReadSeconds(cx.Args[1], cx.Reply, out _))
            && TryRead(cx.Args, countAt, cx.Reply, out var keys, out var isFront, out var count))
        {
            PopFirst(ref cx, countAt + 1, keys, isFront, count);
        }
    }

    private void PopOne(ref WriteContext cx, bool isFront)
    {
        if (WaitRule.TryReadSeconds(cx.Args[^1], cx.Reply, out _))
        {
            PopFirst(ref cx, keysAt: 1, cx.Args.Count - 2, isFront, count: null);
        }
    }

    private void PopFirst(ref WriteContext cx, int keysAt, int keys, bool isFront, long? count)
    {
        for (var i = keysAt; i < keysAt + keys; i++)
        {
            if (pop(ref cx, cx.Args[i], isFront, count))
            {
                return;
            }
        }

        cx.Reply.NullArray();
    }
}
