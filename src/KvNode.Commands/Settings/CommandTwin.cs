using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Settings;

/// <summary>A command that Redis lacks, and that can do the same as one of Redis's. A redis.conf that takes <c>FLUSHALL</c> away knows nothing of
/// <c>PDEL *</c>, so <see cref="CommandRenames"/> takes that call away too.</summary>
/// <remarks>From cluster level 7 on, the list decides what a script may call. So a change needs a new level.</remarks>
/// <param name="Originals">In lower case. The twin is disabled if one of them has lost its name.</param>
/// <param name="DoesTheSame">Null: all calls do.</param>
internal sealed record CommandTwin(string Name, string[] Originals, Func<CommandArgs, bool>? DoesTheSame = null)
{
    public static IReadOnlyList<CommandTwin> All { get; } =
    [
        new("pdel", ["flushall", "flushdb"], static args => args.Count == 2 && args[1].Contains((byte)'*') && !args[1].ContainsAnyExcept("*?"u8)),
        .. Each("pdel delif slotsdel", ["del"]),
        new("getrev", ["get"]),
        new("keys", ["get"], static args => args.HasWord(from: 2, "WITHVALUES"u8)),
        new("slotsscan", ["scan"]),
        new("raft", ["replicaof", "slaveof"], static args => Has(args, 1, "FOLLOW"u8) || Has(args, 1, "UNFOLLOW"u8)),
        new("raft", ["failover"], static args => Has(args, 1, "TRANSFER"u8)),
        new("raft", ["dump"], static args => Has(args, 1, "DUMP"u8)),
        new("raft", ["bgsave"], static args => Has(args, 1, "SNAPSHOT"u8) && Has(args, 2, "NOW"u8)),
        new("raftsnapshot", ["bgsave"]),
        new("raftshrinklog", ["bgrewriteaof"]),
        new("raftbackup", ["sync", "psync"]),
        new("raft", ["migrate"], static args => Has(args, 1, "MIRROR"u8) && Has(args, 2, "ADD"u8)),
        .. Each("slotsmgrt slotsmgrtone slotsmgrtslot slotsmgrttag slotsmgrttagone slotsmgrttagslot", ["migrate"]),
        .. Each("slotsmgrtone-async slotsmgrtslot-async slotsmgrttagone-async slotsmgrttagslot-async", ["migrate"]),
        .. Each("slotsmgrtone-async-dump slotsmgrttagone-async-dump", ["dump"]),
        .. Each("slotsrestore slotsrestore-async", ["restore"]),
    ];

    /// <param name="args">With the command's real name.</param>
    public bool Matches(CommandArgs args) => Ascii.EqualsIgnoreCase(args[0], Name) && DoesTheSame?.Invoke(args) != false;

    /// <summary>The error for a call, because this original has lost its name.</summary>
    public byte[] RefusalFor(string original) => Encoding.ASCII.GetBytes(
        $"ERR this call of '{Name}' is disabled, because it does the same as '{original}', which rename-command has taken away");

    private static IEnumerable<CommandTwin> Each(string names, string[] originals) => names.Split(' ').Select(name => new CommandTwin(name, originals));

    private static bool Has(CommandArgs args, int at, ReadOnlySpan<byte> word) => at < args.Count && Ascii.EqualsIgnoreCase(args[at], word);
}
