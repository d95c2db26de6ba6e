using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The steps of mirrors: each is one entry of the log. Only nodes give them.</summary>
internal static class MirrorLogCommands
{
    private const string Group = "raft";

    /// <summary>A pair with this name gets another one, and both sites begin anew.</summary>
    public static ReadOnlySpan<byte> NewPair => "*"u8;

    /// <summary>The same, and the keys of this site are the older ones.</summary>
    public static ReadOnlySpan<byte> NewPairOfOlder => "<"u8;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("MIRROR.BEGIN", 8, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, Group,
            "Makes a mirror, or changes the one with the same prefix.", Begin)
        {
            Syntax = "prefix url direction winner site pair other-site",
            HiddenFlags = CommandFlags.Write,
            IsSecret = static (_, at) => at == 2,
        },
        new WriteCommand("MIRROR.REMOVE", 2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, Group,
            "Ends a mirror. Both sites keep their keys.", Remove)
        {
            Syntax = "prefix",
            HiddenFlags = CommandFlags.Write,
        },
        new WriteCommand("MIRROR.WALK", 2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, Group,
            "Goes on with the walk over a mirror's keys.", Walk)
        {
            Syntax = "prefix",
            Event = KeyEvent.Deleted,
        },
        new WriteCommand("MIRROR.TAKE", -3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, Group,
            "Stores changes of the other site.", Take)
        {
            Syntax = "prefix header [key change value [key change value ...]]",

            // The other site has these values already. So no limit may refuse them.
            Cost = new() { AppliesSlowly = true },
            Event = KeyEvent.Anew("restore"),
        },
    ];

    private static void Begin(ref WriteContext cx)
    {
        var (url, site, pair) = (TextOf(cx.Args[2]), TextOf(cx.Args[5]), TextOf(cx.Args[6]));
        var isOlder = cx.Args[6].SequenceEqual(NewPairOfOlder);
        var mirror = new Mirror(cx.Args[1].ToArray())
        {
            Url = url,
            Direction = (MirrorDirection)NumberOf(cx.Args[3]),
            Winner = (MirrorWinner)NumberOf(cx.Args[4]),
            Site = site,
            Pair = pair.Length > 0 && !isOlder && !cx.Args[6].SequenceEqual(NewPair) ? pair : string.Create(CultureInfo.InvariantCulture, $"{site}-{cx.Db.Revision}"),
            OtherSite = TextOf(cx.Args[7]),
            Walk = MirrorWalk.Old,
            IsOlder = isOlder,
        };
        if (mirror is { IsRedis: true, Winner: MirrorWinner.Later })
        {
            // A plain Redis does not know which write was the later one.
            mirror = mirror with { Winner = MirrorWinner.Here };
        }

        if ((SlotTable.In(cx.Db) is null ? Problem(cx.Db, mirror) : "ERR a shard cannot have a mirror, because it has only a part of the keys") is { } problem)
        {
            cx.Reply.Error(Encoding.UTF8.GetBytes(problem));
            return;
        }

        var isNewRun = mirror.IsRedis && pair == mirror.Pair;
        if ((pair.Length == 0 || isNewRun)
            && Mirror.Find(cx.Db, mirror.Prefix) is { } before && before.Direction == mirror.Direction && before.IsRedis == mirror.IsRedis)
        {
            // Another address or another rule is no reason to copy all keys again.
            (before with { Url = url, Winner = mirror.Winner, Pair = isNewRun ? pair : before.Pair }).Save(cx.Db);
        }
        else
        {
            mirror.Remove(cx.Db);
            mirror.Save(cx.Db);
        }

        Follow(ref cx);
        cx.Reply.Ok();
    }

    private static void Remove(ref WriteContext cx)
    {
        var mirror = Mirror.Find(cx.Db, cx.Args[1]);
        mirror?.Remove(cx.Db);
        Follow(ref cx);
        cx.Reply.Integer(mirror is null ? 0 : 1);
    }

    private static void Follow(ref WriteContext cx)
    {
        cx.State.Mirrors.Load(cx.Db);
        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
    }

    /// <summary>Why there cannot be such a mirror.</summary>
    private static string? Problem(KeyspaceView view, Mirror mirror)
    {
        var all = Mirror.All(view);
        foreach (var other in all)
        {
            var isSame = other.Prefix.AsSpan().SequenceEqual(mirror.Prefix);
            if (!isSame && (other.Prefix.AsSpan().StartsWith(mirror.Prefix) || mirror.Prefix.AsSpan().StartsWith(other.Prefix)))
            {
                return "ERR there is a mirror whose keys are among these, or these among its own";
            }

            if (isSame && other.IsCaller != mirror.IsCaller)
            {
                return other.IsCaller
                    ? $"ERR site {other.Site} has a mirror of these keys itself: remove one of the two"
                    : $"ERR site {other.OtherSite} mirrors these keys already, both ways if it is told so";
            }

            if (isSame && !other.IsCaller && other.OtherSite != mirror.OtherSite)
            {
                return $"ERR site {other.Site} mirrors these keys with site {other.OtherSite}: remove that mirror there first";
            }
        }

        return all.Count == TransferLimits.MirrorsMax && Mirror.Find(view, mirror.Prefix) is null
            ? string.Create(CultureInfo.InvariantCulture, $"ERR there cannot be more than {TransferLimits.MirrorsMax} mirrors")
            : null;
    }

    private static void Walk(ref WriteContext cx)
    {
        if (Mirror.Find(cx.Db, cx.Args[1]) is not { Walk: not MirrorWalk.None } mirror)
        {
            cx.Reply.Integer(0);
            return;
        }

        cx.State.Mirrors.IsTaking = true;
        using var selected = new SelectedDatabase(cx.Db, MirrorChangeTracker.Database);
        var next = Walk(cx.Db, mirror);
        (mirror with { Walk = next is null ? MirrorWalk.None : mirror.Walk, WalkNext = next ?? [] }).Save(cx.Db);
        cx.Reply.Integer(next is null ? 0 : 1);
    }

    /// <returns>The first key that the next step passes; null: there is none.</returns>
    private static byte[]? Walk(WriteView view, Mirror mirror)
    {
        var changes = new MirrorChanges(mirror.Prefix);
        using var keys = view.Scan(new KeyRange { Start = mirror.WalkNext.Length > 0 ? mirror.WalkNext : mirror.Prefix });
        for (var passed = 0; keys.Step() && keys.Key.StartsWith(mirror.Prefix); passed++)
        {
            if (passed == TransferLimits.MirrorStepKeysMax)
            {
                return keys.Key.ToArray();
            }

            if (keys.IsLive && !view.IsFeed(keys.Key))
            {
                Pass(view, mirror, changes, keys.Key.ToArray());
            }
        }

        return null;
    }

    private static void Pass(WriteView view, Mirror mirror, MirrorChanges changes, byte[] key)
    {
        var isChanged = changes.TryFind(view, key, out var change);
        if (mirror.Walk != MirrorWalk.Delete)
        {
            if (!isChanged || change.Offset <= mirror.WalkSeen)
            {
                // The other site had the change, and has lost it.
                changes.Add(view, key, mirror.Walk == MirrorWalk.Old ? mirror.OldMs : view.WallMs);
            }

            return;
        }

        if (isChanged && change.Offset > mirror.WalkSeen)
        {
            // The other site did not know this value when it deleted its keys.
            return;
        }

        _ = view.Remove(key);
        if (isChanged)
        {
            changes.Remove(view, key, change);
        }
    }

    private static void Take(ref WriteContext cx)
    {
        if (MirrorHeader.Parse(cx.Args[2]) is not { Readiness: MirrorReadiness.Ready } header || header.To < header.From
            || !MirrorMessage.HasChanges(cx.Args, 3, cx.Args[1]))
        {
            cx.Reply.Error("ERR this is no message of a mirror"u8);
            return;
        }

        if (Mirror.Find(cx.Db, cx.Args[1]) is not { Walk: MirrorWalk.None } mirror || mirror.Pair != header.Pair
            || new MirrorChanges(mirror.Prefix).Offsets(cx.Db).Known != header.From)
        {
            // Another leader has been here meanwhile.
            cx.Reply.Integer(0);
            return;
        }

        cx.State.Mirrors.IsTaking = true;
        using var selected = new SelectedDatabase(cx.Db, MirrorChangeTracker.Database);
        new MirrorMerge(cx.Db, mirror, header, cx.Level, cx.State.Feature<MirrorsFeature>().SetAside).Run(cx.Args, at: 3);
        cx.Reply.Integer(1);
    }

    private static string TextOf(ReadOnlySpan<byte> word) => Encoding.UTF8.GetString(word);

    private static int NumberOf(ReadOnlySpan<byte> word) => CommandNumbers.TryParseInt(word, out var number) ? number : 0;
}
