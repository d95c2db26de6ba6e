using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>Draws fields or members of a collection, each with the same chance.</summary>
/// <remarks>It draws ranks, and finds their items. So the same seed draws the same ones from the same collection, on every node.</remarks>
/// <param name="order">Has one item for each field or member.</param>
/// <param name="valueBytes">If not 0, an item's name begins with its value of this length, as a score stands before its member.</param>
internal readonly struct RandomItems(ItemOrder order, int valueBytes = 0)
{
    private const int SampledItems = 64;
    private const int PassedItemCost = 8;
    private const int DrawCost = 16;
    private const int ReplyBytesMin = 6;

    /// <summary>More different items are answered in the collection's order, and not gathered before.</summary>
    private const int GatheredMax = 16;

    /// <summary>If at least one in so many items is wanted, each rank gets a draw of its own. That needs no memory.</summary>
    private const int DenseShare = 64;

    /// <summary>A node counts a collection once, so no size may be a reason to refuse a draw.</summary>
    private const long CountingCostMax = 2 * CommandLimits.PromptCostMax;

    /// <summary>Reads <c>[count [word]]</c> from the third argument on. False after the error has been written.</summary>
    /// <param name="word">The option that asks for values, or nothing.</param>
    /// <param name="count">Null: one item is wanted, and not in an array. Negative: items may come again.</param>
    public static bool TryReadCount(CommandArgs args, ReadOnlySpan<byte> word, RespWriter reply, out long? count, out bool hasWord)
    {
        count = null;
        hasWord = args.Count > 3;
        if (args.Count == 2)
        {
            return true;
        }

        if (!CommandNumbers.TryParse(args[2], out var number))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        if (args.Count > 4 || (hasWord && !Ascii.EqualsIgnoreCase(args[3], word)))
        {
            return reply.Refuse(RespError.Syntax);
        }

        if (number == long.MinValue)
        {
            return reply.Refuse("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"u8);
        }

        if (hasWord && Math.Abs(number) > long.MaxValue / 2)
        {
            return reply.Refuse("ERR value is out of range"u8);
        }

        count = number;
        return true;
    }

    /// <summary>The estimated length of so many fields or members together: the first few stand for all.</summary>
    public static long LengthOf(KeyspaceView db, ReadOnlySpan<byte> key, long count)
    {
        var (met, bytes) = (0L, 0L);
        using var items = db.ItemsOf(key).Members();
        for (; met < Math.Min(count, SampledItems) && items.MoveNext(); met++)
        {
            bytes += items.Name.Length;
        }

        return bytes * count / Math.Max(met, 1);
    }

    public static void WriteOne(RespWriter reply, MemberList drawn) =>
        reply.BulkOrNull(drawn.Count > 0, drawn.Count > 0 ? drawn[0] : default);

    /// <summary>Answers SRANDMEMBER and its like.</summary>
    /// <param name="count">See <see cref="TryReadCount"/>.</param>
    /// <param name="writeValue">Null: no values are wanted.</param>
    public IEnumerator<Pause>? Answer(ref ReadContext cx, long? count, ValueWriter? writeValue)
    {
        if (cx.Level < Since.UniformDraws)
        {
            return DrawsByName.Answer(ref cx, order.Count, count, writeValue);
        }

        if (count >= order.Count && TryAnswerAllInOrder(cx, writeValue))
        {
            return null;
        }

        var (hasValues, reply) = (writeValue is not null, cx.Reply);
        var stored = cx.Level < Since.ResampledFields ? null : order.WithDueMembers(Math.Abs(count ?? 1));
        if (count > GatheredMax)
        {
            var most = Math.Min(count.Value, order.Count);
            MemberReply.WriteHeader(reply, most, hasValues);
            return Write(most, cx.Seed, cx.Level, reply, writeValue, stored);
        }

        var drawn = Draw(count ?? 1, cx.Seed, cx.Level, reply, cx.Db.Meter, stored);
        if (count is null)
        {
            WriteOne(reply, drawn);
            return null;
        }

        var items = cx.Db.ItemsOf(cx.Args[1]);
        if (hasValues && !order.IsSmall)
        {
            FetchValues(drawn);
        }

        MemberReply.WriteHeader(reply, drawn.Count, hasValues);
        for (var i = 0; i < drawn.Count; i++)
        {
            MemberReply.WriteName(reply, drawn[i], hasValues);
            if (writeValue is not null && items.TryGetMember(drawn[i], out var value))
            {
                writeValue(reply, value);
            }
        }

        return null;
    }

    /// <summary>The cost of drawing as many items as the command's third argument says.</summary>
    public long EstimateWork(CommandArgs args, KeyspaceView db)
    {
        var wanted = 1L;
        _ = args.Count > 2 && CommandNumbers.TryParse(args[2], out wanted);
        var draws = wanted < 0 ? -Math.Max(wanted, -ProtocolLimits.ReplyBytesMax) : Math.Min(wanted, order.Count);
        var (passed, uncounted) = order.EstimateVisit(draws);
        return (PassedItemCost * passed) + Math.Min(PassedItemCost * uncounted, CountingCostMax)
            + (wanted < 0 ? DrawCost * draws : LengthOf(db, args[1], draws));
    }

    /// <summary>Draws different items, as many as wanted and as the list holds. If the number is negative, items may come again.</summary>
    /// <param name="reply">For as many repeated items as it could not hold, the call fails as the reply would.</param>
    /// <param name="stored">From <see cref="ItemOrder.WithDueMembers"/>.</param>
    /// <returns>The items in random order; in the collection's order if all were wanted.</returns>
    public MemberList Draw(long wanted, ulong seed, int level, RespWriter reply, WorkMeter meter, ItemOrder? stored = null)
    {
        var drawn = new MemberList(ProtocolLimits.ReplyBytesMax, meter);
        if (order.Count == 0)
        {
            return drawn;
        }

        if (-wanted > Math.Min(reply.BytesMax / ReplyBytesMin, ProtocolLimits.ReplyBytesMax / MemberList.EntryBytes))
        {
            throw new ReplyTooLargeException(reply.BytesMax);
        }

        var random = new SeededRandom(seed);
        var draws = wanted < 0 ? -wanted : Math.Min(wanted, order.Count);
        meter.Hold(draws * sizeof(long));
        meter.Compute(MemberList.StepsToOrder((int)Math.Min(draws, int.MaxValue), draws, bytes: 0));
        using var items = (stored ?? order).Visit(draws, mayCharge: level >= Since.DrawsByLookup);
        var ranks = stored is { } all ? LiveRanks(all, draws, areDifferent: wanted > 0, random.Next())
            : wanted < 0 || draws == 1 ? AnyRanks(order.Count, draws, random.Next()) : DifferentRanks(order.Count, draws, random.Next());
        foreach (var rank in ranks)
        {
            items.MoveTo(rank);
            if (wanted > 0 && !drawn.HasRoomFor(items.Name[valueBytes..]))
            {
                break;
            }

            drawn.Add(items.Name[valueBytes..]);
        }

        if (wanted < order.Count)
        {
            drawn.Shuffle(ref random);
        }

        return drawn;
    }

    /// <summary>The ascending ranks of the items that <see cref="Draw"/> finds, if several different ones are wanted.</summary>
    public IEnumerable<long> RanksOf(long wanted, ulong seed) => DifferentRanks(order.Count, wanted, new SeededRandom(seed).Next());

    /// <summary>Lets the cache misses of the first lookups overlap.</summary>
    private void FetchValues(MemberList drawn)
    {
        Span<ulong> hashes = stackalloc ulong[Math.Min(drawn.Count, GatheredMax)];
        for (var i = 0; i < hashes.Length; i++)
        {
            hashes[i] = order.HashOf(drawn[i]);
        }

        order.Fetch(hashes);
    }

    /// <summary>Redis draws nothing if all members are wanted. It lists a sorted set from the greatest score down.</summary>
    private bool TryAnswerAllInOrder(in ReadContext cx, ValueWriter? writeValue)
    {
        if (!MemberOrder.IsOn(cx.Db))
        {
            return false;
        }

        var items = cx.Db.ItemsOf(cx.Args[1]);
        using var members = DataType.Of(items.Kind).ListInOrder(cx.Db, cx.Args[1], items);
        if (members is null)
        {
            return false;
        }

        if (valueBytes > 0)
        {
            members.Reverse(members.Count);
        }

        MemberReply.WriteHeader(cx.Reply, members.Count, writeValue is not null);
        for (var place = 0; place < members.Count; place++)
        {
            MemberReply.WriteName(cx.Reply, members.NameAt(place), writeValue is not null);
            writeValue?.Invoke(cx.Reply, members.ValueAt(place));
        }

        return true;
    }

    /// <summary>Writes many different items, and passes at most one at a step.</summary>
    /// <param name="wanted">At most as many as there are.</param>
    private IEnumerator<Pause> Write(long wanted, ulong seed, int level, RespWriter reply, ValueWriter? writeValue, ItemOrder? stored)
    {
        using var items = (stored ?? order).Visit(wanted, mayCharge: level >= Since.DrawsByLookup);
        foreach (var rank in stored is { } all ? LiveRanks(all, wanted, areDifferent: true, seed) : DifferentRanks(order.Count, wanted, seed))
        {
            while (!items.StepTo(rank))
            {
                yield return default;
            }

            MemberReply.WriteName(reply, items.Name[valueBytes..], writeValue is not null);
            writeValue?.Invoke(reply, valueBytes == 0 ? items.Value : items.Name[..valueBytes]);
            yield return default;
        }
    }

    /// <summary>Ascending ranks, of which some may be equal.</summary>
    private static long[] AnyRanks(long count, long wanted, ulong seed)
    {
        var random = new SeededRandom(seed);
        var ranks = new long[wanted];
        foreach (ref var rank in ranks.AsSpan())
        {
            rank = Below(count, ref random);
        }

        Array.Sort(ranks);
        return ranks;
    }

    /// <summary>Ascending ranks of stored members that are not due, by rejection sampling.</summary>
    private static long[] LiveRanks(ItemOrder stored, long wanted, bool areDifferent, ulong seed)
    {
        var random = new SeededRandom(seed);
        var (ranks, tried) = (new long[wanted], new HashSet<long>());
        foreach (ref var rank in ranks.AsSpan())
        {
            do
            {
                rank = Below(stored.Count, ref random);
            }
            while ((areDifferent && !tried.Add(rank)) || !stored.IsLiveAt(rank));
        }

        Array.Sort(ranks);
        return ranks;
    }

    /// <summary>Ascending ranks. Each set of so many has the same chance.</summary>
    private static IEnumerable<long> DifferentRanks(long count, long wanted, ulong seed) =>
        wanted < count / DenseShare ? SparseRanks(count, wanted, seed) : DenseRanks(count, wanted, seed);

    /// <summary>Floyd's algorithm.</summary>
    private static long[] SparseRanks(long count, long wanted, ulong seed)
    {
        var random = new SeededRandom(seed);
        var taken = new HashSet<long>();
        for (var last = count - wanted; last < count; last++)
        {
            _ = taken.Add(Below(last + 1, ref random)) || taken.Add(last);
        }

        long[] ranks = [.. taken];
        Array.Sort(ranks);
        return ranks;
    }

    /// <summary>Selection sampling: a rank is taken with the chance that so many of those that are left are still wanted.</summary>
    private static IEnumerable<long> DenseRanks(long count, long wanted, ulong seed)
    {
        var random = new SeededRandom(seed);
        for (var rank = 0L; wanted > 0; rank++)
        {
            if (Below(count - rank, ref random) < wanted)
            {
                wanted--;
                yield return rank;
            }
        }
    }

    private static long Below(long bound, ref SeededRandom random) => (long)(random.Next() % (ulong)bound);
}
