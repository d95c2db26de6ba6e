using System.Collections.Frozen;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Tells the writes that may use the <see cref="DiskReserve"/>: those that only remove data, messages, which store nothing, and an operator's
/// changes of settings and users. Redis's flag <c>denyoom</c> cannot serve, because a script, a RENAME or a step of a mirror lacks it and may still fill
/// the disk. The leader looks into each payload, so a DEL passes whichever member has forwarded it. The log holds it as any other DEL.</summary>
/// <remarks>One thread at a time uses an instance.</remarks>
internal sealed class ReserveWrites(CommandTable table)
{
    private readonly CommandsAhead _commands = new(table);
    private ArgRange[] _ranges = new ArgRange[16];

    public static FrozenSet<string> Names { get; } = FrozenSet.Create(
        StringComparer.Ordinal,
        "DEL", "UNLINK", "FLUSHALL", "FLUSHDB", "PDEL", "DELEX", "DELIF", "DELIFEQ", "GETDEL", "HDEL", "HGETDEL", "LPOP", "RPOP", "LMPOP", "LREM", "LTRIM",
        "SREM", "SPOP", "ZREM", "ZPOPMIN", "ZPOPMAX", "ZMPOP", "ZREMRANGEBYLEX", "ZREMRANGEBYRANK", "ZREMRANGEBYSCORE", "XDEL", "XDELEX", "XACKDEL", "XTRIM",
        "JSON.DEL", "JSON.FORGET", "EVICT", "PUBLISH", "SPUBLISH", "CONFIG|SET", "ACL|SETUSER", "ACL|DELUSER");

    public static bool Includes(CommandSpec spec) => spec is WriteCommand && Names.Contains(spec.Name);

    /// <summary>The payload has writes, and all may use the reserve, also those in its transactions.</summary>
    /// <param name="payload">Empty, or one in which <see cref="EntryCheck"/> finds no fault.</param>
    public bool AreAllOf(ReadOnlySpan<byte> payload)
    {
        if (payload.IsEmpty)
        {
            return false;
        }

        var hasWrite = false;
        for (var rest = EntryHeader.CommandsOf(payload); !rest.IsEmpty;)
        {
            var spec = _commands.Parse(ref rest, ref _ranges, out var args);

            // ACL SETUSER stands in the log behind the name of its sender.
            if (spec is not null && Includes(RunAsCommands.SentBy(spec, ref args)))
            {
                hasWrite = true;
            }
            else if (spec is null or WriteCommand)
            {
                return false;
            }
        }

        return hasWrite;
    }
}
