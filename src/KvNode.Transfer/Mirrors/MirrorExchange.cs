using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Mirrors;

/// <summary>Answers the site that calls: takes its changes, and returns this site's own. Any node can.</summary>
/// <remarks>The node's own state may be older than the leader's. That does no harm: a message is about one moment, and says which.</remarks>
internal static class MirrorExchange
{
    // The caller asks again. It must not give up before.
    private const int WalkMilliseconds = 2_000;

    /// <param name="body">A message of the other site, or only a prefix: then the reply says who this is, with its <see cref="SiteFacts"/>.</param>
    public static async ValueTask RunAsync(AsyncContext cx, byte[] body)
    {
        if (Read(body) is not { } words || words[0].Length > TransferLimits.MirrorPrefixBytesMax || (words.Length > 1 && MirrorHeader.Parse(words[1]) is null))
        {
            cx.Reply.Error("ERR this is no message of a mirror"u8);
            return;
        }

        var site = cx.Node.Site;
        var own = new MirrorHeader { Readiness = MirrorReadiness.Unknown, Site = site, ValueBytesMax = cx.Node.ValueBytesMax, NowMs = cx.Node.WallMs };
        var reply = words.Length > 1 ? await AnswerAsync(cx, words, MirrorHeader.Parse(words[1])!, own) : null;
        if (reply is not null)
        {
            cx.Reply.Raw(reply);
        }
        else if (words.Length == 1)
        {
            own = await cx.Node.State.Feature<MirrorsFeature>().Calls.TellAsync(cx.Node, words[0], own);
            var facts = await SiteFacts.OfOwnAsync(cx.Node, words[0]);
            cx.Reply.Command(facts is null ? [words[0], own.Text] : [words[0], own.Text, facts.Word]);
        }
    }

    /// <summary>Takes a message apart.</summary>
    /// <returns>Null: it is none.</returns>
    public static byte[][]? Read(ReadOnlySpan<byte> message)
    {
        ArgRange[] ranges = [];
        return CommandReader.TryParse(message, ref ranges, out var args, out var length) && length == message.Length ? args.CopyFrom(0) : null;
    }

    /// <returns>An error; null: the reply is written.</returns>
    private static async ValueTask<byte[]?> AnswerAsync(AsyncContext cx, byte[][] words, MirrorHeader header, MirrorHeader own)
    {
        var until = Environment.TickCount64 + WalkMilliseconds;
        var done = new Done();
        while (true)
        {
            var step = NextStep(cx, words, header, own, done, mayWalk: Environment.TickCount64 < until);
            if (step is null)
            {
                return null;
            }

            if (step.Length > MirrorMessage.Words && cx.Node.IsFullUnder(words[0]) && MirrorMessage.NeedsRoom(words))
            {
                cx.Reply.Error(RespError.OutOfMemory);
                return null;
            }

            var reply = await cx.RunAsync(step);
            if (reply[0] == (byte)'-')
            {
                return reply;
            }
        }
    }

    /// <summary>Writes the reply, if nothing is to do before.</summary>
    /// <returns>A command for the log that comes first.</returns>
    private static byte[][]? NextStep(
        AsyncContext cx, byte[][] words, MirrorHeader header, MirrorHeader own, Done done, bool mayWalk)
    {
        using var view = cx.Node.OpenView();
        var prefix = words[0];
        var mirror = Mirror.Find(view, prefix);
        if (mirror is not null)
        {
            cx.Node.State.Feature<MirrorsFeature>().Calls.Note(prefix);
        }

        var isOther = mirror is null || mirror.Pair != header.Pair || mirror.Site != own.Site;
        var loss = isOther ? MirrorLoss.Here : mirror!.LossIn(view, header);
        if (loss != MirrorLoss.None)
        {
            if (!done.IsLevel)
            {
                // This node may only be behind. After a step in the log it has all that came before.
                done.IsLevel = true;
                return ["MIRROR.WALK"u8.ToArray(), prefix];
            }

            if (isOther && header.IsFirst && !done.HasBegun)
            {
                done.HasBegun = true;
                return BeginWith(prefix, header, own.Site);
            }

            if (mirror is null && !header.IsFirst && NewCluster.HasJumpedTo(view.Revision))
            {
                // The caller would begin anew, and overwrite the restored keys.
                cx.Reply.Error("ERR this site was restored or recovered, and does not have the mirror. To overwrite its keys, remove the mirror and add it again, "u8
                    + "with REPLACE if it is one-way"u8);
                return null;
            }

            MirrorMessage.Begin(cx.Reply, prefix, loss == MirrorLoss.There ? own with { Readiness = MirrorReadiness.Ahead } : own, changes: 0);
            return null;
        }

        if (mirror!.Walk != MirrorWalk.None && mayWalk)
        {
            return ["MIRROR.WALK"u8.ToArray(), prefix];
        }

        if (!done.HasTaken && header.Readiness == MirrorReadiness.Ready && mirror.IsNews(view, header, words.Length))
        {
            done.HasTaken = true;
            return ["MIRROR.TAKE"u8.ToArray(), .. words];
        }

        MirrorMessage.Write(cx.Reply, view, mirror, header.Known, header.ValueBytesMax, own);
        return null;
    }

    private static byte[][] BeginWith(byte[] prefix, MirrorHeader header, string site) =>
    [
        "MIRROR.BEGIN"u8.ToArray(), prefix, [], CommandNumbers.Text((int)MirrorHeader.FromThere(header.Direction)), CommandNumbers.Text((int)MirrorHeader.FromThere(header.Winner)),
        Encoding.ASCII.GetBytes(site), Encoding.ASCII.GetBytes(header.Pair), Encoding.ASCII.GetBytes(header.Site),
    ];

    /// <summary>Steps that are taken once for a message.</summary>
    private sealed class Done
    {
        public bool IsLevel { get; set; }

        public bool HasBegun { get; set; }

        public bool HasTaken { get; set; }
    }
}
