using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Overview;

/// <summary>One shard in CLUSTER OVERVIEW. A number that is not known is -1.</summary>
/// <remarks>ON THE WIRE between shards too. A reader takes each field by its name, so a later release can add some.</remarks>
/// <param name="State"><see cref="Ok"/>, <see cref="Suspended"/> or <see cref="Failed"/>.</param>
/// <param name="Members">The leader is the first.</param>
internal sealed record ShardStatus(string Id, string State, MemberStatus[] Members)
{
    public const string Ok = "ok";
    public const string Suspended = "suspended";
    public const string Failed = "fail";

    /// <summary>The end of a <see cref="Problem"/>. The slots of the reply cannot show it, because they do not say whether there is an anchor slot.</summary>
    public const string NoAnchor = "no shard has the anchor slot: restore the anchor shard, or send CLUSTER ADDSLOTS ANCHOR";

    /// <summary>A <see cref="Problem"/> has these words if the last job that has ended has failed.</summary>
    public const string LastMove = "its last move,";

    public string Problem { get; init; } = "";

    /// <summary>The asked node knows no owner of the anchor slot.</summary>
    public bool ReportsNoAnchor => Problem.EndsWith(NoAnchor, StringComparison.Ordinal);

    public SlotSet Slots { get; init; } = SlotSet.Empty;

    /// <summary>The slots that can move.</summary>
    public SlotSet HashedSlots => Slots.Except(SlotSet.Anchor);

    public long Keys { get; init; } = -1;

    public long Bytes { get; init; } = -1;

    public long BackupAgeMs { get; init; } = -1;

    /// <summary>The jobs that are not over, in the order in which they run.</summary>
    public MoveStatus[] Moves { get; init; } = [];

    /// <summary>Empty if none answers.</summary>
    public string Leader => Members is [{ Role: MemberStatus.Leads } first, ..] ? first.Address : "";

    /// <exception cref="IOException">It is no status.</exception>
    public static ShardStatus Parse(ServerReply reply) => new(Text(reply, "id"), Text(reply, "state"), Array.ConvertAll(Field(reply, "members").Items, static member =>
        new MemberStatus(Text(member, "address"), Text(member, "role"), Number(member, "lag"), Number(member, "disk-free"))))
    {
        Problem = Text(reply, "problem"),
        Slots = SlotsIn(reply),
        Keys = Number(reply, "keys"),
        Bytes = Number(reply, "bytes"),
        BackupAgeMs = Number(reply, "backup-age-ms"),
        Moves = Array.ConvertAll(Field(reply, "moves").Items, static move => new MoveStatus(SlotsIn(move), Text(move, "target"), Text(move, "state"), Text(move, "message"))
        {
            Percent = Number(move, "percent"),
            KeysSent = Number(move, "keys-sent"),
            SecondsLeft = Number(move, "seconds-left"),
        }),
    };

    public void Write(RespWriter reply)
    {
        reply.MapHeader(11);
        reply.Pair("id"u8, Id);
        reply.Pair("state"u8, State);
        reply.Pair("problem"u8, Problem);
        reply.Pair("slots"u8, Slots.ToString());
        reply.Pair("slot-count"u8, Slots.Count);
        reply.Pair("leader"u8, Leader);
        reply.Pair("keys"u8, Keys);
        reply.Pair("bytes"u8, Bytes);
        reply.Pair("backup-age-ms"u8, BackupAgeMs);
        reply.Bulk("members"u8);
        reply.ArrayHeader(Members.Length);
        foreach (var member in Members)
        {
            reply.MapHeader(4);
            reply.Pair("address"u8, member.Address);
            reply.Pair("role"u8, member.Role);
            reply.Pair("lag"u8, member.Lag);
            reply.Pair("disk-free"u8, member.FreeDiskBytes);
        }

        reply.Bulk("moves"u8);
        reply.ArrayHeader(Moves.Length);
        foreach (var move in Moves)
        {
            reply.MapHeader(7);
            reply.Pair("slots"u8, move.Slots.ToString());
            reply.Pair("target"u8, move.Target);
            reply.Pair("state"u8, move.State);
            reply.Pair("message"u8, move.Message);
            reply.Pair("percent"u8, move.Percent);
            reply.Pair("keys-sent"u8, move.KeysSent);
            reply.Pair("seconds-left"u8, move.SecondsLeft);
        }
    }

    private static ServerReply Field(ServerReply map, string name) =>
        map.Items.Chunk(2).FirstOrDefault(pair => pair[0].ToString() == name) is [_, var value] ? value : throw Malformed();

    private static string Text(ServerReply map, string name) => Encoding.UTF8.GetString(Field(map, name).Text ?? throw Malformed());

    private static long Number(ServerReply map, string name) => long.TryParse(Text(map, name), CultureInfo.InvariantCulture, out var number) ? number : throw Malformed();

    private static SlotSet SlotsIn(ServerReply map) => SlotSet.TryParse(Text(map, "slots"), out var slots) ? slots : throw Malformed();

    private static IOException Malformed() => new("the status of a shard is malformed");
}

/// <param name="Role"><c>leader</c>, <c>follower</c>, <c>learner</c> or <c>unreachable</c>; <c>unknown</c> where no leader tells.</param>
/// <param name="Lag">The entries of the leader's log that it lacks.</param>
internal sealed record MemberStatus(string Address, string Role, long Lag = -1, long FreeDiskBytes = -1)
{
    public const string Leads = "leader";
    public const string Unknown = "unknown";
}

/// <param name="Target">The id of a shard.</param>
internal sealed record MoveStatus(SlotSet Slots, string Target, string State, string Message)
{
    public long Percent { get; init; } = -1;

    public long KeysSent { get; init; } = -1;

    public long SecondsLeft { get; init; } = -1;
}
