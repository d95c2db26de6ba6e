using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Hashes;

/// <summary>When single fields of a hash expire.</summary>
internal static class FieldTimeCommands
{
    private const string Fields = "<FIELDS numfields field [field ...]>";
    private const string Times = "EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds";
    private const string Linear = "O(N) where N is the number of fields that are named.";

    // The replies for one field.
    private const int NoField = -2;
    private const int NoTime = -1;
    private const int Unwanted = 0;
    private const int Changed = 1;
    private const int Deleted = 2;

    public static CommandSpec[] Table { get; } =
    [
        Expire("HEXPIRE", "seconds", "Lets fields of a hash expire after so many seconds.", ExpiryUnit.Seconds),
        Expire("HPEXPIRE", "milliseconds", "Lets fields of a hash expire after so many milliseconds.", ExpiryUnit.Milliseconds),
        Expire("HEXPIREAT", "unix-time-seconds", "Lets fields of a hash expire at a moment, in seconds since 1970.", ExpiryUnit.AtSeconds),
        Expire("HPEXPIREAT", "unix-time-milliseconds", "Lets fields of a hash expire at a moment, in milliseconds since 1970.", ExpiryUnit.AtMilliseconds),
        Write("HPERSIST", -5, $"key {Fields}", "7.4.0", "Lets fields of a hash never expire.", KeyAccess.Update, Persist, KeyEvent.Plain("hpersist"),
            HashRecords.Fields(first: 4, step: 1)),
        Read("HTTL", "Returns the seconds until fields expire.", isLeft: true, unitMs: 1000),
        Read("HPTTL", "Returns the milliseconds until fields expire.", isLeft: true, unitMs: 1),
        Read("HEXPIRETIME", "Returns the moments at which fields expire, in seconds since 1970.", isLeft: false, unitMs: 1000),
        Read("HPEXPIRETIME", "Returns the moments at which fields expire, in milliseconds since 1970.", isLeft: false, unitMs: 1),
        Write("HGETDEL", -5, $"key {Fields}", "8.0.0", "Returns the values of fields, and deletes them.",
            KeyAccess.Access | KeyAccess.Delete, GetAndDelete, KeyEvent.Emptying("hdel"), HashRecords.Fields(first: 4, step: 1)),
        Write("HGETEX", -5, $"key [{Times} | PERSIST] {Fields}", "8.0.0", "Returns the values of fields, and sets when they expire.",
            KeyAccess.Access | KeyAccess.Update, GetAndExpire, KeyEvent.None, HashRecords.OfOptions(isSet: false)),
        Write("HSETEX", -6, $"key [NX | XX] [FNX | FXX] [{Times} | KEEPTTL] <FIELDS numfields field value [field value ...]>", "8.0.0",
            "Sets fields of a hash, and when they expire: all of them or none.", KeyAccess.Update, SetAndExpire, KeyEvent.None,
            HashRecords.OfOptions(isSet: true), CommandFlags.DenyOutOfSpace),
    ];

    /// <param name="keyEvent"><see cref="KeyEvent.None"/>: the function publishes, because the events depend on the clock.</param>
    private static WriteCommand Write(
        string name, int arity, string syntax, string since, string summary, KeyAccess access, WriteHandler run, KeyEventRule keyEvent,
        RecordFinder records, CommandFlags flags = CommandFlags.None) =>
        new(name, arity, KeySpec.At(1), flags | CommandFlags.Fast, "hash", summary, run)
        {
            Syntax = syntax,
            Complexity = Linear,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | access,
            Event = keyEvent,

            // A long value is read each time that its field is named, so the arguments do not bound the work.
            Budget = BudgetRule.WithOption(NamesManyFields),
            Cost = new() { OptionWork = new(NamesManyFields, static (args, _) => (long)args.Count * CommandCost.StepCost), Records = records },
            Level = Since.FieldTtls,
            Space = access.HasFlag(KeyAccess.Delete) ? SpaceUse.Frees : SpaceUse.Adds,
        };

    // PERSISTED: the answer decides whether the write has a budget.
    private static bool NamesManyFields(CommandArgs args) => args.Count > 16;

    private static WriteCommand Expire(string name, string amount, string summary, ExpiryUnit unit) =>
        Write(name, -6, $"key {amount} [NX | XX | GT | LT] {Fields}", "7.4.0", summary, KeyAccess.Update, (ref cx) => Expire(ref cx, unit), KeyEvent.None,
            HashRecords.OfExpire(unit));

    private static ReadCommand Read(string name, string summary, bool isLeft, long unitMs) =>
        new(name, -5, KeySpec.At(1), CommandFlags.Fast, "hash", summary, (ref cx) => AnswerTimes(ref cx, isLeft, unitMs))
        {
            Syntax = $"key {Fields}",
            Complexity = Linear,
            Since = "7.4.0",
            Cost = new() { Records = RecordFinders.Members(first: 4) },
            Tips = isLeft ? ["nondeterministic_output"] : [],
            Level = Since.FieldTtls,
        };

    private static void AnswerTimes(ref ReadContext cx, bool isLeft, long unitMs)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType || !FieldRequest.TryReadPlain(cx.Args, cx.Reply, out var request))
        {
            return;
        }

        // Wall time begins where the state's clock shows the offset.
        var fromMs = isLeft ? cx.NowMs : cx.Db.ClockOffset.Ms;
        cx.Reply.ArrayHeader(request.Count);
        for (var at = request.First; at < cx.Args.Count; at++)
        {
            hash.Fetch(cx.Args, request.First, at, step: 1);
            cx.Reply.Integer(!hash.Contains(cx.Args[at]) ? NoField
                : hash.TimeOf(cx.Args[at]) is not 0 and var timeMs ? (Math.Max(0, timeMs - fromMs) + unitMs - 1) / unitMs
                : NoTime);
        }
    }

    private static void Expire(ref WriteContext cx, ExpiryUnit unit)
    {
        var (isChanged, isPast) = (false, false);
        using (var hash = cx.Hash(cx.Args[1]))
        {
            if (hash.IsWrongType || !FieldRequest.TryReadExpire(cx.Args, unit, cx.Db, cx.Reply, out var request))
            {
                return;
            }

            isPast = request.ExpireAtMs <= cx.NowMs;
            cx.Reply.ArrayHeader(request.Count);
            for (var at = request.First; at < request.First + request.Count; at++)
            {
                hash.Fetch(cx.Args, request.First, at, step: 1);
                var field = cx.Args[at];
                var outcome = !hash.Contains(field) ? NoField : !request.IsWanted(hash.TimeOf(field)) ? Unwanted : isPast ? Deleted : Changed;
                if (outcome is Changed or Deleted)
                {
                    hash.ExpireAt(field, request.ExpireAtMs);
                    cx.Db.NameChanges(1);
                    isChanged = true;
                }

                cx.Reply.Integer(outcome);
            }
        }

        if (isChanged)
        {
            NotifyTime(cx, isPast);
        }
    }

    private static void Persist(ref WriteContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType || !FieldRequest.TryReadPlain(cx.Args, cx.Reply, out var request))
        {
            return;
        }

        cx.Reply.ArrayHeader(request.Count);
        for (var at = request.First; at < cx.Args.Count; at++)
        {
            hash.Fetch(cx.Args, request.First, at, step: 1);
            cx.Reply.Integer(!hash.TryGet(cx.Args[at], out var value) ? NoField : hash.Persist(cx.Args[at], value) ? Changed : NoTime);
        }
    }

    private static void GetAndDelete(ref WriteContext cx)
    {
        using var hash = cx.Hash(cx.Args[1]);
        if (hash.IsWrongType || !FieldRequest.TryReadPlain(cx.Args, cx.Reply, out var request))
        {
            return;
        }

        cx.Reply.ArrayHeader(request.Count);
        for (var at = request.First; at < cx.Args.Count; at++)
        {
            hash.Fetch(cx.Args, request.First, at, step: 1);
            var isThere = hash.TryGet(cx.Args[at], out var value);
            cx.Reply.BulkOrNull(isThere, value);
            cx.Db.NameChanges(isThere && hash.Remove(cx.Args[at]) ? 1 : 0);
        }
    }

    private static void GetAndExpire(ref WriteContext cx)
    {
        var isChanged = false;
        FieldRequest request;
        using (var hash = cx.Hash(cx.Args[1]))
        {
            if (hash.IsWrongType || !FieldRequest.TryReadOptions(cx.Args, isSet: false, cx.Db, cx.Reply, out request))
            {
                return;
            }

            cx.Reply.ArrayHeader(request.Count);
            for (var at = request.First; at < request.First + request.Count; at++)
            {
                hash.Fetch(cx.Args, request.First, at, step: 1);
                var isThere = hash.TryGet(cx.Args[at], out var value);
                cx.Reply.BulkOrNull(isThere, value);
                var isFieldChanged = isThere && (request.HasTime || (request.Unit == ExpiryUnit.Never && hash.Persist(cx.Args[at], value)));
                cx.Db.NameChanges(isFieldChanged ? 1 : 0);
                isChanged |= isFieldChanged;
                if (isThere && request.HasTime)
                {
                    hash.ExpireAt(cx.Args[at], request.ExpireAtMs);
                }
            }
        }

        if (isChanged && request.HasTime)
        {
            NotifyTime(cx, isPast: request.ExpireAtMs <= cx.NowMs);
        }
        else if (isChanged)
        {
            Notify(cx, KeyEventKinds.Hash, "hpersist"u8);
        }
    }

    private static void SetAndExpire(ref WriteContext cx)
    {
        if (!FieldRequest.TryReadOptions(cx.Args, isSet: true, cx.Db, cx.Reply, out var request))
        {
            return;
        }

        bool isNew;
        using (var hash = cx.Hash(cx.Args[1]))
        {
            if (hash.IsWrongType)
            {
                return;
            }

            if (!MaySet(hash, request, cx))
            {
                cx.Reply.Integer(0);
                return;
            }

            isNew = !hash.Exists;
            for (var at = request.First; at < request.First + (2 * request.Count); at += 2)
            {
                hash.Fetch(cx.Args, request.First, at, step: 2);
                _ = request.Unit == ExpiryUnit.None ? hash.Set(cx.Args[at], cx.Args[at + 1]) : hash.Update(cx.Args[at], cx.Args[at + 1]);
            }

            // Replicas get all values in one command.
            for (var at = request.First; request.HasTime && at < request.First + (2 * request.Count); at += 2)
            {
                hash.ExpireAt(cx.Args[at], request.ExpireAtMs);
            }
        }

        cx.Db.NameChanges(request.Count);
        cx.Reply.Integer(1);
        if (isNew)
        {
            Notify(cx, KeyEventKinds.New, "new"u8);
        }

        Notify(cx, KeyEventKinds.Hash, "hset"u8);
        if (request.HasTime)
        {
            NotifyTime(cx, isPast: request.ExpireAtMs <= cx.NowMs);
        }
    }

    private static bool MaySet(in HashValue hash, in FieldRequest request, in WriteContext cx)
    {
        var conditions = request.Conditions;
        var holds = !conditions.HasFlag(hash.Exists ? FieldConditions.Nx : FieldConditions.Xx);
        if ((conditions & (FieldConditions.Fnx | FieldConditions.Fxx)) != FieldConditions.None)
        {
            for (var at = request.First; holds && at < request.First + (2 * request.Count); at += 2)
            {
                holds = hash.TryGet(cx.Args[at], out _) == conditions.HasFlag(FieldConditions.Fxx);
            }
        }

        return holds;
    }

    /// <summary>The command has given a time to fields, or has deleted them because that time is past.</summary>
    private static void NotifyTime(in WriteContext cx, bool isPast)
    {
        Notify(cx, KeyEventKinds.Hash, isPast ? "hdel"u8 : "hexpire"u8);
        if (isPast && !cx.Db.Exists(cx.Args[1]))
        {
            Notify(cx, KeyEventKinds.Generic, "del"u8);
        }
    }

    private static void Notify(in WriteContext cx, KeyEventKinds kind, ReadOnlySpan<byte> name) => cx.Channels.Events.Publish(kind, name, cx.Db.Database, cx.Args[1]);
}
