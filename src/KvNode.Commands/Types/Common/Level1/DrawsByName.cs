using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common.Level1;

/// <summary>Draws fields or members as entries of cluster level 1 do. PERSISTED: the same seed draws the same ones from the same collection.</summary>
/// <remarks>A collection of up to <see cref="EvenItemsMax"/> items is drawn from evenly. In a larger one nobody knows which item is the n-th, so
/// a draw goes down as in a tree: among the names with a common beginning it draws the next byte, a few times. Names behind long gaps then come
/// more often.</remarks>
internal ref struct DrawsByName
{
    private const int EvenItemsMax = 1024;
    private const int LevelsMax = 8;
    private const int LeafItems = 64;
    private const int PassedItemCost = 8;
    private const int ReplyBytesMin = 6;

    /// <summary>More items are drawn in one walk over all.</summary>
    private const int SingleDrawsMax = 16;

    private readonly ItemsOfKey _items;
    private readonly long _count;
    private readonly byte[][] _all = [];
    private SeededRandom _random;

    private DrawsByName(ItemsOfKey items, long count, long draws, ulong seed)
    {
        _items = items;
        _count = count;
        _random = new SeededRandom(seed);
        if (count <= EvenItemsMax && draws > 1)
        {
            _all = Take(items, default, (int)count);
        }
    }

    /// <summary>Answers SRANDMEMBER and its like.</summary>
    /// <param name="members">The number of fields or members that the key has.</param>
    /// <param name="count">See <see cref="RandomItems.TryReadCount"/>.</param>
    /// <param name="writeValue">Null: no values are wanted.</param>
    public static IEnumerator<Pause>? Answer(ref ReadContext cx, long members, long? count, ValueWriter? writeValue)
    {
        var hasValues = writeValue is not null;
        var (items, seed, reply) = (cx.Db.ItemsOf(cx.Args[1]), cx.Seed, cx.Reply);
        if (count > SingleDrawsMax)
        {
            var most = Math.Min(count.Value, members);
            MemberReply.WriteHeader(reply, most, hasValues);
            return Write(items, members, most, seed, reply, writeValue);
        }

        var drawn = Draw(items, members, count ?? 1, seed, reply);
        if (count is null)
        {
            RandomItems.WriteOne(reply, drawn);
            return null;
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
    public static long EstimateWork(CommandArgs args, KeyspaceView db)
    {
        var draws = 1L;
        _ = args.Count > 2 && CommandNumbers.TryParse(args[2], out draws);
        var count = db.CountItems(args[1]);
        var walked = count <= EvenItemsMax ? count : draws is >= 0 and <= SingleDrawsMax ? draws * LeafItems : count;
        return draws < 0 ? PassedItemCost * Math.Clamp(-draws, count, ProtocolLimits.ReplyBytesMax)
            : (PassedItemCost * walked) + RandomItems.LengthOf(db, args[1], Math.Min(draws, count));
    }

    /// <summary>Draws different items, as many as wanted and there are. If the number is negative, items may come again.</summary>
    /// <param name="count">Number of items that can be drawn.</param>
    /// <param name="reply">For as many items as it could not hold, the call fails as the reply would.</param>
    public static MemberList Draw(ItemsOfKey items, long count, long wanted, ulong seed, RespWriter reply)
    {
        var random = new DrawsByName(items, count, Math.Abs(wanted), seed);
        var drawn = new MemberList(ProtocolLimits.ReplyBytesMax);
        if (count == 0)
        {
            return drawn;
        }

        if (wanted == 1)
        {
            drawn.Add(random.Next());
            return drawn;
        }

        if (wanted >= 0)
        {
            random.DrawDifferent(wanted, drawn);
            return drawn;
        }

        if (-wanted > reply.BytesMax / ReplyBytesMin)
        {
            throw new ReplyTooLargeException(reply.BytesMax);
        }

        for (; wanted < 0; wanted++)
        {
            drawn.Add(random.Next());
        }

        return drawn;
    }

    /// <summary>Writes many different items, one at a step, in the order of their names. Nothing is kept, however many they are.</summary>
    /// <param name="wanted">At most as many as there are.</param>
    private static IEnumerator<Pause> Write(ItemsOfKey items, long count, long wanted, ulong seed, RespWriter reply, ValueWriter? writeValue)
    {
        var random = new SeededRandom(seed);
        using var walk = items.Members();
        for (; wanted > 0 && walk.MoveNext(); count--)
        {
            if (IsTaken(ref random, count, wanted))
            {
                MemberReply.WriteName(reply, walk.Name, writeValue is not null);
                writeValue?.Invoke(reply, walk.Value);
                wanted--;
            }

            yield return default;
        }
    }

    /// <summary>The names of a range that begin with a prefix. All names of the range share the prefix, except for its last byte.</summary>
    private static KeyRange Narrow(KeyRange range, ReadOnlySpan<byte> prefix) => prefix[^1] == byte.MaxValue
        ? new KeyRange { Start = prefix, End = range.End, HasEnd = range.HasEnd }
        : new KeyRange { Start = prefix, End = (byte[])[.. prefix[..^1], (byte)(prefix[^1] + 1)], HasEnd = true };

    private byte[] Next()
    {
        if (_all.Length > 0)
        {
            return _all[_random.Next(_all.Length)];
        }

        if (_count > EvenItemsMax)
        {
            var leaf = Take(_items, Descend(), LeafItems);
            return leaf[_random.Next(leaf.Length)];
        }

        using var items = _items.Members();
        for (var passed = _random.Next((int)_count); passed >= 0; passed--)
        {
            _ = items.MoveNext();
        }

        return items.Name.ToArray();
    }

    /// <summary>Draws different items; all of them if there are no more. It stops when the list is full.</summary>
    private void DrawDifferent(long wanted, MemberList taken)
    {
        if (wanted <= SingleDrawsMax && _count > EvenItemsMax)
        {
            for (var draws = wanted * SingleDrawsMax; draws > 0 && taken.Count < wanted; draws--)
            {
                var item = Next();
                if (!taken.Has(item))
                {
                    taken.Add(item);
                }
            }

            return;
        }

        using var items = _items.Members();
        for (var left = _count; left > 0 && taken.Count < wanted && items.MoveNext() && taken.HasRoomFor(items.Name); left--)
        {
            if (IsTaken(ref _random, left, wanted - taken.Count))
            {
                taken.Add(items.Name);
            }
        }
    }

    /// <summary>An item is taken with the chance that so many of those that are left are still wanted.</summary>
    private static bool IsTaken(ref SeededRandom random, long left, long wanted) => (long)(random.Next() % (ulong)left) < wanted;

    private static byte[][] Take(ItemsOfKey items, in KeyRange range, int most)
    {
        var taken = new List<byte[]>();
        using var names = items.Members(range);
        while (taken.Count < most && names.MoveNext())
        {
            taken.Add(names.Name.ToArray());
        }

        return [.. taken];
    }

    /// <summary>A range with at least one name.</summary>
    private KeyRange Descend()
    {
        var range = default(KeyRange);
        for (var level = 0; level < LevelsMax; level++)
        {
            var first = Take(_items, range, 1)[0];
            var last = Take(_items, new KeyRange { Start = range.Start, End = range.End, HasEnd = range.HasEnd, Descending = true }, 1)[0];
            var common = first.AsSpan().CommonPrefixLength(last);
            if (common == first.Length)
            {
                // Other names begin with this one: the few that are left are as good as equal.
                return range;
            }

            // No name may have the byte that is drawn: then it is the next one that a name has.
            last[common] = (byte)(first[common] + _random.Next(last[common] - first[common] + 1));
            var drawn = Take(_items, new KeyRange { Start = last.AsSpan(0, common + 1) }, 1)[0].AsSpan(0, common + 1);
            range = Narrow(range, drawn);
        }

        return range;
    }
}
