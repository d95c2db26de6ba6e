using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Execution;

/// <summary>Checks that a payload holds only commands which this program can apply.</summary>
internal sealed class EntryCheck(CommandTable table)
{
    private readonly CommandsAhead _writes = new(table);
    private ArgRange[] _ranges = new ArgRange[16];

    /// <summary>The reason why another node's payload cannot be applied; null when it can. The engine's thread.</summary>
    public string? FindFault(ReadOnlySpan<byte> payload)
    {
        try
        {
            var header = EntryHeader.Read(payload);
            if (header.IsScrub && !RangeHasher.IsPosition(ScrubEntry.StartIn(payload)))
            {
                return "a step of the scrub has no position";
            }

            if (header.HasUsers || header.HasLogins)
            {
                BatchUsers.Check(payload, header);
            }

            var rest = EntryHeader.CommandsOf(payload);
            for (var count = header.Count; count > 0; count--)
            {
                var spec = _writes.Parse(ref rest, ref _ranges, out var args);
                if (spec is TransactionCommand)
                {
                    CheckTransaction(args, ref rest);
                }
                else
                {
                    _ = WriteOf(spec, args);
                }
            }

            return rest.IsEmpty ? null : "a batch of writes holds more than the commands it counts";
        }
        catch (Exception e) when (e is InvalidDataException or OverflowException)
        {
            return e.Message;
        }
    }

    /// <exception cref="InvalidDataException">It is no write command that this program knows.</exception>
    public static WriteCommand WriteOf(CommandSpec? spec, in CommandArgs args) =>
        spec is WriteCommand command && command.ArityFits(args.Count) ? command :
            // Skipping what another version wrote would let this node's state differ from the log's.
            throw new InvalidDataException(args.Count == 0
                ? "a log entry holds a malformed command"
                : "a log entry holds a command this program does not know; it is too old for this log, or was built without a feature");

    /// <exception cref="InvalidDataException">The command has no place in a transaction.</exception>
    public static void CheckInner(CommandSpec? spec, in CommandArgs args)
    {
        if (spec is WriteCommand)
        {
            _ = WriteOf(spec, args);
        }
        else
        {
            CheckRead(spec, args);
        }
    }

    public static void CheckRead(CommandSpec? spec, in CommandArgs args)
    {
        if (spec is not (ReadCommand or ChunkedCommand) || !spec.ArityFits(args.Count))
        {
            throw new InvalidDataException("a transaction in the log holds a command that has no place there");
        }
    }

    private void CheckTransaction(scoped CommandArgs header, ref ReadOnlySpan<byte> rest)
    {
        for (var count = TransactionHeader.ReadCount(header); count > 0; count--)
        {
            CheckInner(_writes.Parse(ref rest, ref _ranges, out var args), args);
        }
    }
}
