using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Types.Streams.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Pending entries that go from one consumer to another, because the first one seems to be gone.</summary>
internal static class StreamClaimCommands
{
    private const long CountDefault = 100;

    // For each entry of COUNT so many pending ones may be looked at.
    private const int AttemptsFactor = 10;
    private const long CountMax = long.MaxValue / 16;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XCLAIM", -6, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Gives pending entries to a consumer, if nobody has had them for some time.", Claim)
        {
            Syntax = "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] "
                + "[JUSTID] [LASTID id]",
            Complexity = "O(log N) with N being the number of messages in the PEL of the consumer group.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Tips = ["nondeterministic_output"],
            Cost = new() { Records = GroupRecords.OfClaim(hasConsumer: true) },
            Event = StreamGroupCommands.NotifyNewConsumer,
            Space = SpaceUse.Takes,
        },
        new WriteCommand("XAUTOCLAIM", -6, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Gives a consumer the pending entries that nobody has had for some time.", ClaimAll)
        {
            Syntax = "key group consumer min-idle-time start [COUNT count] [JUSTID]",
            Complexity = "O(1) if COUNT is small.",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Tips = ["nondeterministic_output"],
            Cost = new() { PlainArgumentsMax = 0, Work = EstimateClaims, Records = FindClaims },
            Level1 = new() { Work = StreamEstimates.OfClaims },
            Event = StreamGroupCommands.NotifyNewConsumer,
            Space = SpaceUse.Takes,
        },
    ];

    private static void Claim(ref WriteContext cx)
    {
        // A source names the time of each delivery. The state's clock stands still while the cluster follows it.
        var latestMs = cx.State.IsReplaying ? long.MaxValue : cx.NowMs;
        var stream = cx.Stream(cx.Args[1]);
        if (!stream.IsWrongType && TryFindGroup(stream, ref cx, out var group)
            && ClaimRequest.TryRead(cx.Args, latestMs, cx.Db.ClockOffset, cx.Reply, out var request) && ShortNames.Fit(cx.Args[3], cx.Level, cx.Reply))
        {
            group.LastId = request.LastId > group.LastId ? request.LastId : group.LastId;
            var claims = new Claims(cx.Level, cx.State.EntryMemory) { Name = cx.Args[3], Reply = cx.Reply, NowMs = Math.Max(cx.NowMs, request.DeliveredMs), Request = request };
            Begin(ref claims, ref stream, ref group, cx);
            var start = cx.Reply.Length;
            for (var i = 5; i < request.IdsEnd && !claims.IsFull; i++)
            {
                _ = StreamIds.TryParse(cx.Args[i], missing: 0, out var id);
                _ = claims.Take(ref stream, ref group, id);
            }

            cx.Reply.InsertArrayHeader(start, claims.Count);
            cx.Db.NameChanges(claims.Count);
            claims.Save(ref stream, ref group);
        }

        stream.Dispose();
    }

    private static void ClaimAll(ref WriteContext cx)
    {
        if (!TryReadScan(cx.Args, cx.Reply, out var request, out var first, out var count))
        {
            return;
        }

        var stream = cx.Stream(cx.Args[1]);
        if (!stream.IsWrongType && TryFindGroup(stream, ref cx, out var group) && ShortNames.Fit(cx.Args[3], cx.Level, cx.Reply))
        {
            var claims = new Claims(cx.Level, cx.State.EntryMemory) { Name = cx.Args[3], Reply = cx.Reply, NowMs = cx.NowMs, Request = request };
            Begin(ref claims, ref stream, ref group, cx);
            ClaimFrom(ref stream, ref group, ref claims, first, cx.Level < Since.MeteredWrites ? Math.Min(count, StreamCaps.AutoClaimedMax) : count);
            cx.Db.NameChanges(claims.Count);
            claims.Save(ref stream, ref group);
        }

        stream.Dispose();
    }

    /// <summary>A claim that gets nothing makes its consumer too. A source's does not, because it may only stand for the end of a pending entry.</summary>
    private static void Begin(ref Claims claims, ref StreamValue stream, ref StreamGroup group, in WriteContext cx)
    {
        if (cx.Level >= Since.Redis8StreamCounters && !cx.State.IsReplaying)
        {
            claims.SeeConsumer(ref stream, ref group);
        }
    }

    /// <summary>Claims entries in order, and says where the next call goes on.</summary>
    private static void ClaimFrom(ref StreamValue stream, ref StreamGroup group, ref Claims claims, StreamId first, long count)
    {
        var reply = claims.Reply;
        reply.ArrayHeader(3);
        var start = reply.Length;
        var deleted = new List<StreamId>();
        using var pending = stream.ScanPending(group, first, StreamId.Last);
        var hasMore = pending.MoveNext();
        for (var attempts = count * AttemptsFactor; hasMore && attempts > 0 && count > 0 && !claims.IsFull; attempts--)
        {
            var outcome = claims.Take(ref stream, ref group, pending.Id);
            count -= outcome == ClaimOutcome.None ? 0 : 1;
            if (outcome == ClaimOutcome.Deleted)
            {
                deleted.Add(pending.Id);
            }

            hasMore = pending.MoveNext();
        }

        reply.InsertArrayHeader(start, claims.Count);
        var end = reply.Length;
        StreamIds.Write(reply, hasMore ? pending.Id : default);
        reply.MoveBack(end, start);
        reply.ArrayHeader(deleted.Count);
        foreach (var id in deleted)
        {
            StreamIds.Write(reply, id);
        }
    }

    public static long EstimateClaims(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        using var stream = db.Stream(args[1]);
        return stream.IsWrongType || !TryReadScan(args, nobody, out _, out _, out var count) || !stream.TryGetGroup(args[2], out var group) ? 0
            : Math.Min(count * AttemptsFactor, group.PendingCount) * StreamCommands.EntryCost;
    }

    public static bool TryFindGroup(in StreamValue stream, ref WriteContext cx, out StreamGroup group)
    {
        var isFound = stream.TryGetGroup(cx.Args[2], out group);
        if (!isFound)
        {
            StreamReplies.NoGroup(cx.Reply, cx.Args[1], cx.Args[2]);
        }

        return isFound;
    }

    private static void FindClaims(CommandArgs args, int keyAt, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        if (TryReadScan(args, nobody, out var request, out var first, out var count))
        {
            GroupRecords.WarmClaims(db.Stream(args[keyAt]), args, first, request.IdleMsMin > 0 ? count * AttemptsFactor : count);
        }
    }

    private static bool TryReadScan(CommandArgs args, RespWriter reply, out ClaimRequest request, out StreamId first, out long count)
    {
        request = default;
        first = default;
        count = CountDefault;
        if (!CommandNumbers.TryParse(args[4], out var idleMs))
        {
            return reply.Refuse("ERR Invalid min-idle-time argument for XAUTOCLAIM"u8);
        }

        if (!StreamIds.TryReadBound(args[5], isLast: false, reply, out first))
        {
            return false;
        }

        var justIds = false;
        for (var i = 6; i < args.Count; i++)
        {
            if (i + 1 < args.Count && Ascii.EqualsIgnoreCase(args[i], "COUNT"u8))
            {
                if (!CommandNumbers.TryParse(args[++i], out count) || count is < 1 or > CountMax)
                {
                    return reply.Refuse("ERR COUNT must be > 0"u8);
                }
            }
            else if (Ascii.EqualsIgnoreCase(args[i], "JUSTID"u8))
            {
                justIds = true;
            }
            else
            {
                return reply.Refuse(RespError.Syntax);
            }
        }

        request = new ClaimRequest { IdleMsMin = idleMs, JustIds = justIds, Deliveries = ClaimRequest.OneMore, DeliveredMs = ClaimRequest.Now };
        return true;
    }
}
