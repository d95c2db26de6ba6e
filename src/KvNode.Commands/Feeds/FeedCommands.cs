using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Projections;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Streams;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Feeds;

/// <summary>Change feeds: streams to which the server writes the changes of a prefix.</summary>
internal static class FeedCommands
{
    private const string Release = "1.2.0";

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("FEED", "stream", "Change feeds: streams to which the server writes the changes of a prefix.")
        {
            Since = Release,
            Level = Since.Feeds,
            Subcommands =
            [
                // It runs in a full store too: readers repeat it, and may be those who make room.
                new WriteCommand("FEED|CREATE", -4, KeySpec.At(2), CommandFlags.NoScript, "stream",
                    "Makes a stream follow the keys with a prefix, or sets the bounds of that feed.", Create)
                {
                    Syntax = "key prefix [VALUES] [MAXLEN entries] [MAXBYTES bytes]",
                    Complexity = "O(N) with N being the number of entries that an ended feed has left, or that are trimmed.",
                    Level = Since.Feeds,
                    KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
                    Reach = new() { NeedsAllKeys = static _ => true, OwnPrefix = PrefixRight.Read },
                    Cost = new() { AppliesSlowly = true },
                    Event = KeyEvent.Plain("feed-create"),
                    Routing = new() { PrefixAt = 3 },
                },
                new WriteCommand("FEED|DROP", 3, KeySpec.At(2), CommandFlags.NoScript, "stream", "Ends a feed, and leaves an ordinary stream.", Drop)
                {
                    Syntax = "key",
                    Level = Since.Feeds,
                    KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
                    Reach = new() { NeedsAllKeys = static _ => true, OwnPrefix = PrefixRight.Stored },
                    Cost = new() { LeavesItems = true },
                    Event = KeyEvent.Plain("feed-drop"),
                    Space = SpaceUse.Frees,
                },
                new ReadCommand("FEED|LIST", -3, KeySpec.At(2), CommandFlags.NoScript, "stream",
                    "Returns the last id of a feed, and a page of the keys that it follows.", List)
                {
                    Syntax = "key [AFTER name] [COUNT count]",
                    Complexity = "O(N) with N being the number of keys returned.",
                    Level = Since.Feeds,
                    Cost = new()
                    {
                        LeavesItems = true,

                        // Even a short page may pass any number of expired or hidden keys.
                        Work = static (args, db) => db.IsFeed(args[2]) ? CommandLimits.PromptCostMax + 1 : 0,
                    },
                },
                CommandHelp.Row("FEED", "stream", Release, Since.Feeds),
            ],
        },
    ];

    private static void Create(ref WriteContext cx)
    {
        if (!TryReadOptions(cx.Args, cx.Reply, out var wanted))
        {
            return;
        }

        var feeds = cx.State.Feature<FeedsFeature>();
        var key = cx.Args[2];
        var (name, prefix) = (FeedKeys.RecordName(cx.Db.Database, key), cx.Args[3].ToArray());
        var known = FeedRecord.Find(cx.Db, name, out var followed);
        if (known is { } record && record.HasValues == wanted.HasValues && followed.SequenceEqual(prefix))
        {
            (record with { LengthMax = wanted.LengthMax, BytesMax = wanted.BytesMax }).Save(cx.Db, name, prefix);
            feeds.Find(cx.Db.Database, key)!.Wake();
            cx.Reply.Ok();
        }
        else if (known is not null || (cx.Db.Exists(key) ? FeedStream.MeasureEnded(cx.Db, key, RevisionMax(cx)) : default(FeedExtent)) is not { } extent)
        {
            cx.Reply.Error("BUSYKEY Target key name already exists."u8);
        }
        else if (feeds.Count == CommandLimits.FeedsMax)
        {
            RespError.Because(cx.Reply, $"there cannot be more than {CommandLimits.FeedsMax} feeds");
        }
        else
        {
            // Readers keep their positions, and the id of each later entry must be its revision.
            cx.Db.RaiseRevision((long)extent.LastId.Ms);
            new Feed(feeds, name, prefix).Begin(cx.Db, wanted with { Extent = extent });
            cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
            cx.Reply.Ok();
        }
    }

    /// <summary>From level 4 on, an ended feed may be the copy of another cluster's. A restore raises the revision to the same bound.</summary>
    private static long RevisionMax(scoped in WriteContext cx) =>
        Math.Max(cx.Db.Revision, cx.Level >= Since.GuardedFeeds ? NewCluster.RevisionBound(cx) : 0);

    private static void Drop(ref WriteContext cx)
    {
        var feed = cx.State.Feature<FeedsFeature>().Find(cx.Db.Database, cx.Args[2]);
        if (feed is not null && cx.Level >= Since.Namespaces && !ReadableKeys.Of(cx).ContainsPrefix(feed.Prefix))
        {
            ReadableKeys.DenyKey(cx, feed.Prefix, "NOPERM No permissions to access the keys that this feed follows"u8);
            return;
        }

        feed?.End(cx.Db);
        cx.Reply.Integer(feed is null ? 0 : 1);
    }

    private static void List(ref ReadContext cx)
    {
        var (afterAt, count) = (0, (long)CommandLimits.FeedPageKeys);
        for (var i = 3; i < cx.Args.Count; i += 2)
        {
            if (i + 1 < cx.Args.Count && Ascii.EqualsIgnoreCase(cx.Args[i], "AFTER"u8))
            {
                afterAt = i + 1;
            }
            else if (!TryReadNumber(cx.Args, i, "COUNT"u8, cx.Reply, out count))
            {
                return;
            }
        }

        if (!cx.Db.IsFeed(cx.Args[2]) || FeedRecord.Find(cx.Db, FeedKeys.RecordName(cx.Db.Database, cx.Args[2]), out var prefix) is not { } record)
        {
            cx.Reply.Error("ERR no such feed"u8);
            return;
        }

        // Only the shard knows the prefix. A front's client would take the keys of this shard for all.
        if (cx.Reply.Client is ClientInfo { HasFront: true } && SlotTable.In(cx.Db) is { } slots
            && CrossingRules.RefusalOfPrefix("feed|list", cx.Args[2], prefix, new KeyScope(slots.Rule, cx.Db.Database)) is { } refusal)
        {
            RespError.Say(cx.Reply, refusal);
            return;
        }

        var isAfter = afterAt > 0 && cx.Args[afterAt].SequenceCompareTo(prefix) >= 0;
        using var keys = cx.Db.Scan(new KeyRange { Start = isAfter ? cx.Args[afterAt] : prefix, StartExclusive = isAfter });
        cx.Reply.ArrayHeader(2);
        StreamIds.Write(cx.Reply, record.Extent.LastId);
        var (start, entry, listed) = (cx.Reply.Length, new FeedEntry(), 0);
        while (listed < count && cx.Reply.Length - start < CommandLimits.FeedPageBytesMax && keys.MoveNext() && keys.Key.StartsWith(prefix))
        {
            if (ChangeCapture.IsOwn(cx.Db, cx.Db.Database, keys.Key) && (keys.Info.Kind == ValueKind.String || !cx.Db.IsFeed(keys.Key)))
            {
                StreamReplies.WriteFields(cx.Reply, entry.OfKey(keys.Key, keys.Info, record.HasValues ? FeedEntry.ValueOf(cx.Db, keys.Key) : null, cx.Db.ClockOffset));
                listed++;
            }
        }

        cx.Reply.InsertArrayHeader(start, listed);
    }

    private static bool TryReadOptions(CommandArgs args, RespWriter reply, out FeedRecord wanted)
    {
        var (lengthMax, bytesMax, hasValues) = (CommandLimits.FeedLength, CommandLimits.FeedBytes, false);
        var isRight = Math.Max(args[2].Length, args[3].Length) <= CommandLimits.FeedKeyBytesMax
            || reply.Refuse(Encoding.ASCII.GetBytes($"ERR the key and the prefix of a feed have at most {CommandLimits.FeedKeyBytesMax} bytes"));
        for (var i = 4; isRight && i < args.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "VALUES"u8))
            {
                hasValues = true;
            }
            else
            {
                isRight = Ascii.EqualsIgnoreCase(args[i], "MAXLEN"u8)
                    ? TryReadNumber(args, i++, "MAXLEN"u8, reply, out lengthMax)
                    : TryReadNumber(args, i++, "MAXBYTES"u8, reply, out bytesMax);
            }
        }

        wanted = new FeedRecord(default, Resets: 0, lengthMax, bytesMax, hasValues);
        return isRight;
    }

    private static bool TryReadNumber(CommandArgs args, int at, ReadOnlySpan<byte> option, RespWriter reply, out long number)
    {
        number = 0;
        return at + 1 == args.Count || !Ascii.EqualsIgnoreCase(args[at], option) ? reply.Refuse(RespError.Syntax)
            : !CommandNumbers.TryParse(args[at + 1], out number) ? reply.Refuse(RespError.NotInteger)
            : number > 0 || reply.Refuse([.. "ERR "u8, .. option, .. " must be positive"u8]);
    }
}
