using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Blooms;

/// <summary>The commands that make filters, add items and ask for them.</summary>
internal static class BloomCommands
{
    private const long CapacityMax = ModuleSettings.CapacityMax;
    private const long ExpansionMax = ModuleSettings.ExpansionMax;

    public static CommandSpec[] Table { get; } =
    [
        BloomRows.Write("BF.RESERVE", -4, CommandFlags.Fast, BudgetRule.Never, "key error_rate capacity [EXPANSION expansion] [NONSCALING]",
            "Makes an empty Bloom filter.", Reserve, records: RecordFinders.OfSettings),
        BloomRows.Write("BF.ADD", 3, CommandFlags.Fast, BudgetRule.Never, "key item", "Adds an item to a Bloom filter; returns whether it is new.", Add,
            records: BloomRecords.OfAdd),
        BloomRows.Write("BF.MADD", -3, CommandFlags.None, BudgetRule.Always, "key item [item ...]",
            "Adds items to a Bloom filter; returns for each whether it is new.", AddMany, BloomRows.OfItems, BloomRecords.OfAdd),
        BloomRows.Write("BF.INSERT", -4, CommandFlags.None, BudgetRule.Always,
            "key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] <ITEMS item [item ...]>",
            "Adds items to a Bloom filter, and makes it with these options if it is absent.", Insert, BloomRows.OfItems, BloomRecords.OfInsert),
        BloomRows.Read("BF.EXISTS", 3, CommandFlags.Fast, "key item", "Returns whether a Bloom filter may have an item.", static (ref cx) => Ask(ref cx, isMany: false),
            records: BloomRecords.OfQuestion),
        BloomRows.Read("BF.MEXISTS", -3, CommandFlags.None, "key item [item ...]", "Returns for each item whether a Bloom filter may have it.",
            static (ref cx) => Ask(ref cx, isMany: true), BloomRows.OfItems, BloomRecords.OfQuestion),
    ];

    private static void Reserve(ref WriteContext cx)
    {
        var defaults = ModuleSettings.In(cx.Db, cx.Level);
        if (!TryReadReservation(cx.Args, defaults, cx.Reply, out var sizing))
        {
            return;
        }

        using var filter = cx.Bloom(cx.Args[1]);
        if (filter.Exists)
        {
            cx.Reply.Error("ERR item exists"u8);
        }
        else if (!filter.IsWrongType && sizing.Shape(defaults, cx.Reply) is { } shape)
        {
            filter.Create(shape);
            cx.Reply.Ok();
        }
    }

    private static bool TryReadReservation(CommandArgs args, ModuleSettings defaults, RespWriter reply, out Sizing sizing)
    {
        const int ArgumentsMax = 7;
        sizing = new Sizing();
        if (args.Count > ArgumentsMax)
        {
            return RespError.WrongArity(reply, args[0]);
        }

        if (!RespDouble.TryParse(args[2], out var errorRate))
        {
            return reply.Refuse("ERR bad error rate"u8);
        }

        if (errorRate is not (> 0 and < 1))
        {
            return reply.Refuse("ERR error rate must be in the range (0.000000, 1.000000)"u8);
        }

        if (!CommandNumbers.TryParse(args[3], out var capacity))
        {
            return reply.Refuse("ERR bad capacity"u8);
        }

        sizing = sizing with { ErrorRate = errorRate, Capacity = capacity, IsNonScaling = defaults.Expansion == 0 || args.HasWord(from: 4, "NONSCALING"u8) };
        return capacity is >= 1 and <= CapacityMax ? TryReadExpansion(args, reply, ref sizing) : reply.Refuse("ERR capacity must be in the range [1, 1073741824]"u8);
    }

    /// <summary>Redis passes over any other word here.</summary>
    private static bool TryReadExpansion(CommandArgs args, RespWriter reply, ref Sizing sizing)
    {
        var at = 4;
        while (at < args.Count && !Ascii.EqualsIgnoreCase(args[at], "EXPANSION"u8))
        {
            at++;
        }

        if (at >= args.Count - 1)
        {
            return at == args.Count || reply.Refuse("ERR no expansion"u8);
        }

        if (!CommandNumbers.TryParse(args[at + 1], out var expansion))
        {
            return reply.Refuse("ERR bad expansion"u8);
        }

        if (sizing.IsNonScaling && expansion != 0)
        {
            return reply.Refuse(ModuleErrors.FilterCannotExpand);
        }

        sizing = sizing with { Expansion = expansion };
        return expansion is >= 0 and <= ExpansionMax || reply.Refuse("ERR expansion must be in the range [0, 32768]"u8);
    }

    private static void Add(ref WriteContext cx) => AddItems(ref cx, from: 2, new Sizing(), isMany: false);

    private static void AddMany(ref WriteContext cx) => AddItems(ref cx, from: 2, new Sizing(), isMany: true);

    private static void Insert(ref WriteContext cx)
    {
        var args = cx.Args;
        var sizing = new Sizing();
        var at = 2;
        for (; at < args.Count && !Ascii.EqualsIgnoreCase(args[at], "ITEMS"u8); at++)
        {
            if (!TryReadOption(args, ref at, cx.Reply, ref sizing))
            {
                return;
            }
        }

        if (at + 1 >= args.Count)
        {
            _ = RespError.WrongArity(cx.Reply, args[0]);
            return;
        }

        AddItems(ref cx, at + 1, sizing, isMany: true);
    }

    private static bool TryReadOption(CommandArgs args, ref int at, RespWriter reply, ref Sizing sizing)
    {
        var word = args[at];
        if (Ascii.EqualsIgnoreCase(word, "NOCREATE"u8))
        {
            sizing = sizing with { MustExist = true };
            return true;
        }

        if (Ascii.EqualsIgnoreCase(word, "NONSCALING"u8))
        {
            sizing = sizing with { IsNonScaling = true };
            return true;
        }

        var isRate = Ascii.EqualsIgnoreCase(word, "ERROR"u8);
        var isCapacity = Ascii.EqualsIgnoreCase(word, "CAPACITY"u8);
        if (!isRate && !isCapacity && !Ascii.EqualsIgnoreCase(word, "EXPANSION"u8))
        {
            return reply.Refuse("Unknown argument received"u8);
        }

        if (++at == args.Count)
        {
            return RespError.WrongArity(reply, args[0]);
        }

        if (isRate)
        {
            var isReal = RespDouble.TryParse(args[at], out var errorRate);
            sizing = sizing with { ErrorRate = errorRate };
            return (isReal && errorRate is > 0 and < 1) || reply.Refuse("Bad error rate"u8);
        }

        var isNumber = CommandNumbers.TryParse(args[at], out var number);
        if (isCapacity)
        {
            sizing = sizing with { Capacity = number };
            return (isNumber && number is >= 1 and <= CapacityMax) || reply.Refuse("Bad capacity"u8);
        }

        sizing = sizing with { Expansion = number };
        return (isNumber && number is >= 0 and <= ExpansionMax) || reply.Refuse("Bad expansion"u8);
    }

    private static void AddItems(ref WriteContext cx, int from, Sizing sizing, bool isMany)
    {
        using var filter = cx.Bloom(cx.Args[1]);
        if (filter.IsWrongType)
        {
            return;
        }

        if (!filter.Exists)
        {
            if (sizing.Shape(ModuleSettings.In(cx.Db, cx.Level), cx.Reply) is not { } shape)
            {
                return;
            }

            filter.Create(shape);
        }

        var replyAt = cx.Reply.Length;
        var at = from;
        var result = BloomAdd.Known;
        while (at < cx.Args.Count && (result = filter.Add(cx.Args[at++])) <= BloomAdd.New)
        {
            BloomRows.Answer(cx.Reply, result == BloomAdd.New);
        }

        if (result > BloomAdd.New)
        {
            var error = result == BloomAdd.Full ? ModuleErrors.FilterIsFull : "ERR problem inserting into filter"u8;
            cx.Reply.ErrorAmong(error, isElement: isMany);
        }

        // The reply ends with the first item that found no room.
        if (isMany)
        {
            cx.Reply.InsertArrayHeader(replyAt, at - from);
        }
    }

    /// <summary>A key of another type has no item, as in Redis.</summary>
    private static void Ask(ref ReadContext cx, bool isMany)
    {
        using var filter = cx.Db.Bloom(cx.Args[1]);
        cx.CountLookup(filter.Exists);
        if (isMany)
        {
            cx.Reply.ArrayHeader(cx.Args.Count - 2);
        }

        for (var i = 2; i < cx.Args.Count; i++)
        {
            BloomRows.Answer(cx.Reply, filter.Exists && filter.Contains(cx.Args[i]));
        }
    }

    /// <summary>The options of a new filter. Null: the command does not name it, so the cluster's setting decides.</summary>
    private readonly record struct Sizing()
    {
        public long? Capacity { get; init; }

        public double? ErrorRate { get; init; }

        public long? Expansion { get; init; }

        public bool IsNonScaling { get; init; }

        public bool MustExist { get; init; }

        /// <returns>Null after the error has been written.</returns>
        public BloomShape? Shape(ModuleSettings defaults, RespWriter reply)
        {
            var errorRate = Math.Min(ErrorRate ?? defaults.ErrorRate, ModuleSettings.ErrorRateMax);
            var expansion = Expansion ?? defaults.Expansion;

            // As in Redis, bf-expansion-factor 0 also holds against the option EXPANSION.
            var scales = !IsNonScaling && expansion > 0 && defaults.Expansion > 0;
            var shape = MustExist ? null : BloomShape.New(Capacity ?? defaults.Capacity, errorRate, (uint)expansion, scales);
            if (shape is null)
            {
                reply.Error(MustExist ? BloomRows.NotFound : "ERR could not create filter"u8);
            }

            return shape;
        }
    }
}
