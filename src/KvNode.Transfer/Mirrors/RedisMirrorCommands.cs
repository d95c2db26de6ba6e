using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The steps of a mirror whose other site is a plain Redis. The leader compares the keys, and the log has the outcome.</summary>
internal static class RedisMirrorCommands
{
    private const int AgreeWords = 3;
    private const int AdoptWords = 4;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("MIRROR.AGREE", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "raft",
            "Notes that the other site has stored changes.", Agree)
        {
            Syntax = "prefix [key place state [key place state ...]]",
            HiddenFlags = CommandFlags.Write,
        },
        new WriteCommand("MIRROR.ADOPT", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "raft",
            "Stores keys that were changed at the other site. With a further argument, the present values go there.", Adopt)
        {
            Syntax = "prefix [key before after value [key before after value ...]] [BACK]",
            Cost = new() { AppliesSlowly = true },
            Event = KeyEvent.Anew("restore"),
        },
    ];

    private static void Agree(ref WriteContext cx)
    {
        if (Mirror.Find(cx.Db, cx.Args[1]) is not { IsRedis: true } mirror)
        {
            cx.Reply.Integer(0);
            return;
        }

        var (changes, states) = (new MirrorChanges(mirror.Prefix), new RedisStates(mirror.Prefix));
        var counts = mirror.There;
        for (var i = 2; i + AgreeWords <= cx.Args.Count; i += AgreeWords)
        {
            var key = cx.Args[i];
            var state = cx.Args[i + 2];
            if (state.SequenceEqual(MirrorMessage.TooLong))
            {
                counts = counts with { SetAside = counts.SetAside + 1 };
                cx.State.Feature<MirrorsFeature>().SetAside.Note(mirror.Prefix, key, cx.Db.WallMs);
            }
            else
            {
                states.Set(cx.Db, key, state);
                counts = counts with { Keys = counts.Keys + 1 };
            }

            if (changes.TryFind(cx.Db, key, out var own) && CommandNumbers.TryParse(cx.Args[i + 1], out var offset) && own.Offset == offset)
            {
                changes.Remove(cx.Db, key, own);
            }
        }

        (mirror with { There = counts }).Save(cx.Db);
        cx.Reply.Integer(1);
    }

    private static void Adopt(ref WriteContext cx)
    {
        var isBack = (cx.Args.Count - 2) % AdoptWords > 0;
        if (Mirror.Find(cx.Db, cx.Args[1]) is not { IsRedis: true } mirror || (mirror.Walk != MirrorWalk.None && !isBack))
        {
            cx.Reply.Integer(0);
            return;
        }

        cx.State.Mirrors.IsTaking = true;
        using var selected = new SelectedDatabase(cx.Db, MirrorChangeTracker.Database);
        var states = new RedisStates(mirror.Prefix);
        var taking = new MirrorMerge(cx.Db, mirror, new MirrorHeader(), cx.Level, cx.State.Feature<MirrorsFeature>().SetAside);
        for (var i = 2; i + AdoptWords <= cx.Args.Count; i += AdoptWords)
        {
            var key = cx.Args[i];
            var before = cx.Args[i + 1];
            var after = cx.Args[i + 2];
            if (key.StartsWith(mirror.Prefix) && states.Of(cx.Db, key).SequenceEqual(before))
            {
                states.Set(cx.Db, key, after);
                taking.TakeFromRedis(key, cx.Args[i + 3], ExpiryIn(after), isChanged: !before.SequenceEqual(after), isBack);
            }
        }

        taking.SaveCounts();
        cx.Reply.Integer(1);
    }

    private static long ExpiryIn(ReadOnlySpan<byte> state) =>
        CommandNumbers.TryParse(state[(state.IndexOf((byte)' ') + 1)..], out var expireAtMs) && expireAtMs is > 0 and <= StoreLimits.ExpireAtMsMax ? expireAtMs : 0;
}
