using System.Buffers;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Whole writes, scripts or transactions of a payload that a single node has not executed. See <see cref="WriteStep"/>.</summary>
/// <param name="BytesBehind">The bytes of the payload's commands that follow them.</param>
internal readonly record struct Omission(int Bytes, int BytesBehind)
{
    /// <summary>Makes a payload without the omitted commands, which means the same for all others.</summary>
    public static ReadOnlyMemory<byte> Cut(ReadOnlySpan<byte> payload, ReadOnlySpan<Omission> omissions)
    {
        var header = EntryHeader.Read(payload);
        var kept = new List<int>();
        var cut = new ArrayBufferWriter<byte>(payload.Length);
        cut.Advance(EntryHeader.Bytes);
        var ranges = new ArgRange[16];

        // Later commands speak of the database that an omitted one has selected.
        var omittedSelect = ReadOnlySpan<byte>.Empty;
        var rest = EntryHeader.CommandsOf(payload);
        for (var number = 0; number < header.Count; number++)
        {
            var isOmitted = Covers(omissions, rest.Length);
            var step = TakeStep(ref rest, ref ranges, out var select);
            if (isOmitted)
            {
                omittedSelect = select.IsEmpty ? omittedSelect : select;
                continue;
            }

            cut.Write(select.IsEmpty ? omittedSelect : select);
            cut.Write(step);
            omittedSelect = default;
            kept.Add(number);
        }

        if (header.HasUsers)
        {
            cut.Write(BatchUsers.TrailerOf(payload, header, kept));
        }

        var bytes = cut.WrittenSpan.ToArray();
        (header with { Count = kept.Count, HasVerdicts = false }).Write(bytes);
        var verdicts = ReserveVerdicts.Read(payload, header);
        return header.HasVerdicts ? ReserveVerdicts.Insert(bytes, [.. kept.ConvertAll(number => verdicts[number])]) : bytes;
    }

    /// <param name="bytesLeft">From the beginning of a command to the end of all.</param>
    private static bool Covers(ReadOnlySpan<Omission> omissions, int bytesLeft)
    {
        foreach (var omission in omissions)
        {
            if (bytesLeft > omission.BytesBehind && bytesLeft <= omission.BytesBehind + omission.Bytes)
            {
                return true;
            }
        }

        return false;
    }

    /// <param name="select">The SELECT before it; empty: there is none.</param>
    /// <returns>One command, or a transaction with its commands.</returns>
    private static ReadOnlySpan<byte> TakeStep(scoped ref ReadOnlySpan<byte> rest, scoped ref ArgRange[] ranges, out ReadOnlySpan<byte> select)
    {
        var start = rest;
        var inner = TakeCommand(ref rest, ref ranges, out var selectBytes);
        for (; inner > 0; inner--)
        {
            _ = TakeCommand(ref rest, ref ranges, out _);
        }

        select = start[..selectBytes];
        return start[selectBytes..^rest.Length];
    }

    /// <returns>The number of commands that follow, if it begins a transaction.</returns>
    private static uint TakeCommand(scoped ref ReadOnlySpan<byte> rest, scoped ref ArgRange[] ranges, out int selectBytes)
    {
        for (selectBytes = 0; CommandReader.TryParse(rest, ref ranges, out var args, out var consumed) && CommandTable.Default.TryFindRow(args, out var row);)
        {
            rest = rest[consumed..];
            if (row.Name != "SELECT")
            {
                return row is TransactionCommand ? TransactionHeader.ReadCount(args) : 0;
            }

            selectBytes = consumed;
        }

        throw new InvalidDataException("a log entry that was applied holds a malformed command");
    }
}

/// <summary>Knows the <see cref="Omission"/>s of the entries in the log.</summary>
internal interface IOmissions
{
    /// <inheritdoc cref="Raft.IReplicatedStateMachine.AsApplied"/>
    ReadOnlyMemory<byte> Cut(Raft.EntryId entry, int part, ReadOnlyMemory<byte> payload);
}
