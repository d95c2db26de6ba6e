using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>Estimates of how many different elements there are. The values are strings that Redis can read.</summary>
internal static class HyperLogLogCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("PFADD", -2, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "hyperloglog",
            "Adds elements to a HyperLogLog; returns 1 if that changed its estimate.", Add)
        {
            Syntax = "key [element [element ...]]",
            Complexity = "O(1) for each element.",
            Since = "2.8.9",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            Budget = BudgetRule.Never,
            Cost = new() { CopiesValue = true, GrownLength = static (_, length) => Math.Max(length, HyperLogLog.DenseBytes) },
            Event = KeyEvent.Plain("pfadd"),
        },
        new ReadCommand("PFCOUNT", -2, KeySpec.From(1), CommandFlags.None, "hyperloglog",
            "Returns about how many different elements HyperLogLogs have together.", Count)
        {
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of keys.",
            Since = "2.8.9",
            Cost = new() { Work = static (args, _) => (long)args.Count * HyperLogLog.DenseBytes },
        },
        new WriteCommand("PFMERGE", -2, KeySpec.From(1), CommandFlags.DenyOutOfSpace, "hyperloglog",
            "Adds the elements of HyperLogLogs to the first one.", Merge)
        {
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of keys.",
            Since = "2.8.9",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Insert,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access },
            Cost = new()
            {
                CopiesValue = true,

                // To write the registers of a sparse result takes longest: up to half a millisecond.
                Work = static (args, _) => (args.Count + 7L) * HyperLogLog.DenseBytes,
                GrownLength = static (_, length) => Math.Max(length, HyperLogLog.DenseBytes),
            },
            Event = KeyEvent.Plain("pfadd"),
        },
    ];

    private static ReadOnlySpan<byte> NotOne => "WRONGTYPE Key is not a valid HyperLogLog string value."u8;

    private static ReadOnlySpan<byte> Damaged => "INVALIDOBJ Corrupted HLL object detected"u8;

    private static void Add(ref WriteContext cx)
    {
        if (!StoredStrings.TryGet(ref cx, out var exists, out var text, out var expireAtMs))
        {
            return;
        }

        var value = BytesOf(cx.Db, text);
        if (exists && !HyperLogLog.IsOne(value))
        {
            cx.Reply.Error(NotOne);
            return;
        }

        var isSound = HyperLogLogEditor.TryOpen(exists ? value : HyperLogLog.Empty, out var editor);
        using (editor)
        {
            if (!isSound)
            {
                cx.Reply.Error(Damaged);
                return;
            }

            var changes = exists ? 0 : 1;
            for (var i = 2; i < cx.Args.Count; i++)
            {
                var (register, rank) = HyperLogLog.Place(cx.Args[i]);
                changes += editor.Raise(register, rank) ? 1 : 0;
            }

            if (changes > 0)
            {
                cx.Db.SetString(cx.Args[1], editor.Value, expireAtMs);
            }

            cx.Db.NameChanges(changes);
            cx.Reply.Integer(changes > 0 ? 1 : 0);
        }
    }

    /// <summary>It stores nothing. Redis keeps the number in the value, which makes a write of this read.</summary>
    private static void Count(ref ReadContext cx)
    {
        var value = cx.Args.Count == 2 && cx.Db.TryGet(cx.Args[1], out var text, out _) ? BytesOf(cx.Db, text) : default;

        // No charge may depend on what a node remembers.
        var mayRemember = value.Length is > 0 and <= HyperLogLog.DenseBytes && cx.Db is not WriteView && !cx.Db.Meter.IsOn;
        if (HyperLogLog.IsOne(value) && (HyperLogLog.TryGetCount(value, out var count) || (mayRemember && RecentEstimates.OfNode.TryGet(cx.Args[1], value, out count))))
        {
            cx.Hits++;
            cx.Reply.Integer(count);
            return;
        }

        var registers = BufferPool.Rent<byte>(HyperLogLog.Registers);
        var merged = registers.AsSpan(0, HyperLogLog.Registers);
        merged.Clear();
        if (TryMergeAll(cx.Args, cx.Db, cx.Reply, merged, out var found))
        {
            cx.Hits += found.Keys;
            cx.Misses += cx.Args.Count - 1 - found.Keys;
            count = HyperLogLog.Count(merged);
            cx.Reply.Integer(count);
            if (mayRemember)
            {
                RecentEstimates.OfNode.Keep(cx.Args[1], value, count);
            }
        }

        BufferPool.Return(registers);
    }

    private static void Merge(ref WriteContext cx)
    {
        var registers = BufferPool.Rent<byte>(HyperLogLog.Registers);
        var merged = registers.AsSpan(0, HyperLogLog.Registers);
        merged.Clear();
        if (TryMergeAll(cx.Args, cx.Db, cx.Reply, merged, out var found))
        {
            Store(ref cx, merged, found.IsAnyDense);
            cx.Reply.Ok();
        }

        BufferPool.Return(registers);
    }

    private static void Store(ref WriteContext cx, ReadOnlySpan<byte> registers, bool isDense)
    {
        _ = StoredStrings.TryGet(ref cx, out var exists, out var text, out var expireAtMs);
        cx.Db.Meter.Compute(HyperLogLog.Registers);
        _ = HyperLogLogEditor.TryOpen(exists ? text.Join() : HyperLogLog.Empty, out var editor);
        using (editor)
        {
            if (isDense)
            {
                editor.MakeDense();
            }

            editor.RaiseAll(registers);
            cx.Db.SetString(cx.Args[1], editor.Value, expireAtMs);
        }
    }

    /// <summary>Merges the values of all keys. False after the error has been written.</summary>
    private static bool TryMergeAll(CommandArgs args, KeyspaceView db, RespWriter reply, Span<byte> registers, out Found found)
    {
        found = default;
        for (var i = 1; i < args.Count; i++)
        {
            if (!db.TryGet(args[i], out var text, out var kind))
            {
                continue;
            }

            db.Meter.Compute(HyperLogLog.Registers);
            var value = BytesOf(db, text);
            if (kind != ValueKind.String || !HyperLogLog.IsOne(value))
            {
                return reply.Refuse(kind != ValueKind.String ? RespError.WrongType : NotOne);
            }

            found = new Found(found.Keys + 1, found.IsAnyDense || !HyperLogLog.IsSparse(value));
            if (!HyperLogLog.TryMerge(value, registers))
            {
                return reply.Refuse(Damaged);
            }
        }

        return true;
    }

    /// <summary>Empty for a string that does not begin as a HyperLogLog does: it may be very long.</summary>
    private static ReadOnlySpan<byte> BytesOf(KeyspaceView db, StringValue text)
    {
        Span<byte> header = stackalloc byte[HyperLogLog.HeaderBytes];
        text.CopyTo(0, header);
        if (text.Length != HyperLogLog.DenseBytes && !HyperLogLog.IsOne(header))
        {
            return default;
        }

        db.Meter.Read(text.Length);
        return text.Join();
    }

    /// <summary>How many of a command's keys there are, and whether one of them has the dense form.</summary>
    private readonly record struct Found(int Keys, bool IsAnyDense);
}
