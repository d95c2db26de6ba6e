using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Keys;

/// <summary>RAISEREV, which keeps fencing tokens rising when a backup is restored as commands.</summary>
/// <remarks>The commands of <c>--parse-snapshot</c> may also go to a Redis, which must not answer any of them with an error.
/// So they begin with a script that calls RAISEREV only at a server that has the command.</remarks>
internal static class RevisionCommands
{
    // PERSISTED. Later writes stay below 2^53, so that a script can pass their revisions exactly.
    private const long RevisionMax = (1L << 53) - (1L << 46);

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("RAISEREV", 2, KeySpec.None, CommandFlags.AnyKey, "server",
            "Makes later revisions greater than this one, and than all that any cluster can have given out by now.", Raise)
        {
            Syntax = "revision",
            Since = "1.6.0",
            Level = Since.RaiseRevision,
            HiddenFlags = CommandFlags.Write,
            Acl = AclCategories.Dangerous,
            Event = KeyEvent.None,
            Reach = new() { Strict = static _ => StrictNeed.AllData },
            Routing = new() { Crossing = Crossing.Scripts },
        },
    ];

    // acl_check_cmd fails for an unknown command, and Redis before 7.0 lacks it. For a user without permission it succeeds, so that user gets the error.
    // Only a KvNode has GETREV.
    private static ReadOnlySpan<byte> Script => "if pcall(redis.acl_check_cmd,'RAISEREV',ARGV[1]) then return redis.call('RAISEREV',ARGV[1]) "u8
        + "elseif pcall(redis.acl_check_cmd,'GETREV','k') then return redis.error_reply('ERR the keys load, but fencing tokens go back below cluster level 7. "u8
        + "If clients use them, upgrade or end the hold, and send RAISEREV '..ARGV[1]) end"u8;

    /// <summary>The script's call, which any Redis accepts.</summary>
    public static byte[] EncodeScript(long revision) => CommandArgs.Encode("EVAL"u8.ToArray(), Script.ToArray(), "0"u8.ToArray(), CommandNumbers.Text(revision));

    /// <summary>The call is that of <see cref="EncodeScript"/>. Unlike other scripts without keys, it is meant for all shards.</summary>
    public static bool IsScript(CommandSpec spec, CommandArgs args) => args.Count == 4 && spec.Name == "EVAL" && args[1].SequenceEqual(Script);

    private static void Raise(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[1], out var revision) || revision is < 0 or > RevisionMax)
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        cx.Db.RaiseRevision(Math.Max(revision, NewCluster.RevisionBound(cx)));
        cx.Reply.Ok();
    }
}
