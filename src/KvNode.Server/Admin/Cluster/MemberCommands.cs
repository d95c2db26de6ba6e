using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Changes of the cluster: the original kvnode's names, and RAFT with subcommands. On any node; the leader does it.</summary>
internal static class MemberCommands
{
    private const CommandFlags Anytime = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Recovered = CommandFlags.NoScript | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new AsyncCommand("RAFTADDPEER", 2, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Adds the empty node at an address; it votes when it has caught up.",
            async cx => Answer(cx.Reply, await AddAsync(cx, cx.Args[1], MembershipChangeKind.AddVoter)))
        {
            Syntax = "address",
        },
        new AsyncCommand("RAFTREMOVEPEER", 2, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Removes the member at an address.",
            async cx => Answer(cx.Reply, await ChangeAsync(cx, cx.Args[1], MembershipChangeKind.Remove)))
        {
            Syntax = "address",
        },
        FailoverCommand.Row,
        new ContainerCommand("RAFT", "raft", "The cluster and its members.")
        {
            Subcommands = Subcommands(),
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        new LocalCommand("RAFT|INFO", 2, Anytime, "raft", "Returns what this node knows of the cluster and of its log.",
            (ref LocalContext cx) => cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(InfoReport.Write(cx.Node, ["raft"])))),
        new AsyncCommand("RAFT|SERVER", -3, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Lists the members, or adds, removes, promotes, demotes or replaces one; a node is its id or its address.", ServerAsync)
        {
            Syntax = "<LIST | ADD address [LEARNER] | REMOVE node | PROMOTE node | DEMOTE node | REPLACE node address>",
            Complexity = "O(N) where N is the number of members.",
            Check = ServerFits,
        },
        new AsyncCommand("RAFT|TRANSFER", -2, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Hands leadership to a node, or to the best voter that keeps up.", TransferAsync)
        {
            Syntax = "[node]",
            Check = static (args, reply) => args.Count <= 3 || reply.Refuse(RespError.Syntax),
        },
        new AsyncCommand("RAFT|SNAPSHOT", 3, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Writes a backup of this node's state and returns its id, or lists the backups.", SnapshotAsync)
        {
            Syntax = "<NOW | LIST>",
            Complexity = "O(N) where N is the number of keys.",
            Check = SnapshotFits,
            Routing = new() { CatchesUp = static args => args.HasWord(from: 2, "NOW"u8), Crossing = Crossing.DataPort },
        },
        CompactCommand.Row,
        ScrubCommand.Row,
        CommandHelp.Row("RAFT", "raft", "1.0.0"),
    ];

    /// <summary>A member with the oldest program or the lowest hold, as a person names it; empty when there is none.</summary>
    public static string OldestOf(NodeStatus status)
    {
        RaftMember? oldest = null;
        foreach (var member in status.Members)
        {
            oldest = member.Level < (oldest?.Level ?? int.MaxValue) ? member : oldest;
        }

        return oldest is { } found ? $"node {IdOf(found.Id)} at {found.Address}" : "";
    }

    /// <summary>A host and a port, as clients and nodes would call it.</summary>
    internal static bool IsAddress(ReadOnlySpan<byte> text)
    {
        var colon = text.LastIndexOf((byte)':');
        return colon > 0 && text.Length <= byte.MaxValue && !text.ContainsAnyExceptInRange((byte)'!', (byte)'~')
            && ushort.TryParse(text[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port > 0;
    }

    private static bool ServerFits(CommandArgs args, RespWriter reply)
    {
        var words = Is(args, 2, "LIST") ? 3
            : Is(args, 2, "REPLACE") ? 5
            : Is(args, 2, "ADD") && args.Count == 5 && Is(args, 4, "LEARNER") ? 5
            : Is(args, 2, "ADD") || Is(args, 2, "REMOVE") || Is(args, 2, "PROMOTE") || Is(args, 2, "DEMOTE") ? 4
            : 0;
        return IsKnown(words > 0, args, reply) && (words == args.Count || reply.Refuse(RespError.Syntax));
    }

    private static bool SnapshotFits(CommandArgs args, RespWriter reply) =>
        IsKnown(Is(args, 2, "NOW") || Is(args, 2, "LIST"), args, reply);

    /// <summary>The word after RAFT SERVER or RAFT SNAPSHOT is answered for as any other subcommand.</summary>
    private static bool IsKnown(bool isKnown, CommandArgs args, RespWriter reply)
    {
        if (!isKnown)
        {
            RespError.UnknownSubcommand(reply, args[0], args[2]);
        }

        return isKnown;
    }

    private static bool Is(CommandArgs args, int index, string word) =>
        index < args.Count && Ascii.EqualsIgnoreCase(args[index], word);

    private static async ValueTask ServerAsync(AsyncContext cx)
    {
        switch (Encoding.ASCII.GetString(cx.Args[2]).ToUpperInvariant())
        {
            case "LIST":
                List(cx.Reply, cx.Control.Status);
                break;
            case "ADD":
                var added = await AddAsync(
                    cx, cx.Args[3], cx.Args.Length == 5 ? MembershipChangeKind.AddLearner : MembershipChangeKind.AddVoter);
                AnswerDetail(cx.Reply, added);
                break;
            case "REPLACE":
                Answer(cx.Reply, IsAddress(cx.Args[4])
                    ? await cx.Control.ReplaceMemberAsync(NodeText(cx.Args[3]), Text(cx.Args[4]))
                    : NotAnAddress(cx.Args[4]));
                break;
            case var verb:
                Answer(cx.Reply, await ChangeAsync(cx, cx.Args[3], verb switch
                {
                    "PROMOTE" => MembershipChangeKind.Promote,
                    "DEMOTE" => MembershipChangeKind.Demote,
                    _ => MembershipChangeKind.Remove,
                }));
                break;
        }
    }

    private static async ValueTask<AdminOutcome> AddAsync(AsyncContext cx, byte[] address, MembershipChangeKind kind) =>
        IsAddress(address)
            ? await cx.Control.ChangeMembershipAsync(new MembershipChange(kind, 0, Text(address)))
            : NotAnAddress(address);

    private static AdminOutcome NotAnAddress(byte[] text) => new(false, $"'{Text(text)}' is not an address, HOST:PORT");

    private static ValueTask<AdminOutcome> ChangeAsync(AsyncContext cx, byte[] node, MembershipChangeKind kind) =>
        cx.Control.ChangeMembershipAsync(new MembershipChange(kind, 0, NodeText(node)));

    private static async ValueTask TransferAsync(AsyncContext cx) =>
        Answer(cx.Reply, await cx.Control.TransferLeadershipAsync(cx.Args.Length > 2 ? NodeText(cx.Args[2]) : null));

    private static void List(RespWriter reply, NodeStatus status)
    {
        var members = new List<RaftMember>(status.Members);
        members.Sort(static (left, right) => string.CompareOrdinal(left.Address, right.Address));
        reply.ArrayHeader(members.Count);
        foreach (var member in members)
        {
            reply.MapHeader(5);
            reply.Pair("id"u8, IdOf(member.Id));
            reply.Pair("address"u8, member.Address);
            reply.Pair("suffrage"u8, member.Voter ? "voter" : "learner");
            reply.Pair("state"u8, RaftCommands.StateOf(member, status));

            // Only the leader knows it of others.
            reply.Bulk("match_index"u8);
            if (member.Match is { } match)
            {
                reply.Integer((long)match);
            }
            else
            {
                reply.Null();
            }
        }
    }

    private static async ValueTask SnapshotAsync(AsyncContext cx)
    {
        if (Ascii.EqualsIgnoreCase(cx.Args[2], "LIST"))
        {
            ListSnapshots(cx);
        }
        else if (cx.Control.Status.AppliedIndex == 0)
        {
            cx.Reply.Error(RespError.NothingToSnapshot);
        }
        else
        {
            AnswerDetail(cx.Reply, await PersistenceCommands.WriteBackupAsync(cx.Control));
        }
    }

    private static void ListSnapshots(AsyncContext cx)
    {
        var reply = cx.Reply;
        var snapshots = cx.Control.Snapshots;
        reply.ArrayHeader(snapshots.Count);
        foreach (var snapshot in snapshots)
        {
            reply.MapHeader(5);
            reply.Pair("id"u8, snapshot.Id);
            reply.Pair("index"u8, (long)snapshot.Position.Index);
            reply.Pair("term"u8, (long)snapshot.Position.Term);
            reply.Pair("size"u8, snapshot.Size);
            reply.Pair("unix_ms"u8, snapshot.UnixMs);
        }
    }

    /// <summary>A node's id as people read and type it.</summary>
    internal static string IdOf(ulong node) => node.ToString("x16", CultureInfo.InvariantCulture);

    public static void Answer(RespWriter reply, AdminOutcome outcome)
    {
        if (outcome.Ok)
        {
            reply.Ok();
        }
        else
        {
            RespError.Because(reply, outcome.Detail);
        }
    }

    private static void AnswerDetail(RespWriter reply, AdminOutcome outcome)
    {
        if (outcome.Ok)
        {
            reply.Bulk(Encoding.UTF8.GetBytes(outcome.Detail));
        }
        else
        {
            RespError.Because(reply, outcome.Detail);
        }
    }

    /// <summary>A node's id or address. A text longer than any of them names no node, and need not travel to the
    /// leader.</summary>
    private static string NodeText(byte[] bytes) => bytes.Length is > 0 and <= byte.MaxValue ? Text(bytes) : "?";

    private static string Text(byte[] bytes) => Encoding.UTF8.GetString(bytes);
}
