using System.Diagnostics;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Adds the commands that run to a recording of HOTKEYS. Any thread.</summary>
/// <remarks>A command counts where its handler runs, and not where it arrives. All ways of a command meet there, and only there its time and its reply are
/// known. Each member runs each write, so only the member that has the client counts it. While nothing records, <see cref="ServerStats.HotKeys"/> is null.</remarks>
internal static class HotCalls
{
    // "$-1\r\n"
    private const int NullBytesMax = 5;

    // Stopwatch's time at which this thread's present handler began. A local variable would cost each command a register, also while nothing records.
    [ThreadStatic]
    private static long t_began;

    extension(HotKeyCounts counts)
    {
        /// <summary>A handler is about to run on this thread.</summary>
        public void BeginCall() => t_began = Math.Max(counts.Began, Stopwatch.GetTimestamp());

        public void EndRead(ReadCommand command, in ReadContext cx, int replyBytes)
        {
            // Another member runs the reads of a front's transaction too, to keep its reply. Any other blocking read is that of a client of this node.
            var mayBlock = cx.ScriptBudget is null && command.Wait?.TryReadTime(cx.Args, out _) == true;
            if (mayBlock ? !HasFoundNothing(cx.Reply, replyBytes) : ClientInfo.Behind(cx.Reply) is not null)
            {
                counts.AddCall(command, cx.Args, t_began, replyBytes);
            }
        }

        public void EndWrite(CommandSpec command, CommandArgs args, in Replies replies, int replyBytes)
        {
            // The writer of a blocked pop names no client. Such a pop may run several times, until it gets an element.
            var isOwnPop = command.Wait is not null && replies.Batch is not null && !HasFoundNothing(replies.Writer, replyBytes);
            if (isOwnPop || ClientInfo.Behind(replies.Writer) is not null)
            {
                counts.AddCall(command, args, t_began, replyBytes);
            }
        }

        /// <summary>Divides the cost of a client's command equally among the keys that it names.</summary>
        /// <param name="began">Stopwatch's time before its handler.</param>
        public void AddCall(CommandSpec command, CommandArgs args, long began, long replyBytes)
        {
            var now = Stopwatch.GetTimestamp();
            var sent = RunAsCommands.SentBy(command, ref args);
            if (began < counts.Began || counts.IsOverAt(now) || sent.KeyAccess.HasFlag(KeyAccess.NotKey) || CountKeys(sent, args) is not (> 0 and var keys))
            {
                return;
            }

            var nanoseconds = (long)((now - began) * (1e9 / Stopwatch.Frequency));
            var rest = new KeyCost(nanoseconds, replyBytes + (sent == command ? args.Raw.Length : BytesOf(args)));
            var isSampled = counts.DrawSample();
            foreach (var at in new KeyPositions(sent, args))
            {
                counts.Add(args[at], TakeShare(ref rest, keys--), isSampled);
            }

            for (var at = KeyPositions.NextTarget(sent, args); at > 0; at = KeyPositions.NextTarget(sent, args, at))
            {
                counts.Add(args[at], TakeShare(ref rest, keys--), isSampled);
            }
        }
    }

    /// <summary>The last keys get the remainder of the division, so the totals are exact.</summary>
    private static KeyCost TakeShare(ref KeyCost rest, int keys)
    {
        var share = keys == 1 ? rest : new KeyCost(rest.Nanoseconds / keys, rest.Bytes / keys);
        rest = new KeyCost(rest.Nanoseconds - share.Nanoseconds, rest.Bytes - share.Bytes);
        return share;
    }

    private static bool HasFoundNothing(RespWriter reply, int replyBytes) =>
        replyBytes is >= 0 and <= NullBytesMax && replyBytes <= reply.Written.Length && BlockedReplies.IsNothing(reply.Written[^replyBytes..]);

    private static int CountKeys(CommandSpec command, CommandArgs args)
    {
        var keys = 0;
        foreach (var _ in new KeyPositions(command, args))
        {
            keys++;
        }

        for (var at = KeyPositions.NextTarget(command, args); at > 0; at = KeyPositions.NextTarget(command, args, at))
        {
            keys++;
        }

        return keys;
    }

    /// <summary>The length of a script's call as its client has sent it. In the log it follows further words, such as its user's name.</summary>
    private static long BytesOf(CommandArgs args)
    {
        Span<byte> digits = stackalloc byte[CommandNumbers.TextBytesMax];
        long bytes = "*\r\n"u8.Length + CommandNumbers.Text(args.Count, digits).Length;
        for (var i = 0; i < args.Count; i++)
        {
            bytes += "$\r\n\r\n"u8.Length + CommandNumbers.Text(args[i].Length, digits).Length + args[i].Length;
        }

        return bytes;
    }
}
