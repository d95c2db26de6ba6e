using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Finds the cold pages that the commands of log entries will read. One thread at a time.</summary>
/// <remarks>The node that took a write from its client has warmed it already. The other nodes and a replay have not.</remarks>
internal sealed class EntryWarmer(Store store, CommandTable table)
{
    private readonly ColdPages _cold = new();
    private ArgRange[] _ranges = new ArgRange[16];

    /// <summary>Whether applying the payload may have to wait for the disk. This call does not wait.</summary>
    public bool MayWait(ReadOnlySpan<byte> payload)
    {
        using var view = store.OpenView();
        view.Cold = _cold;
        var mayWait = false;
        var rest = EntryHeader.CommandsOf(payload);
        while (!mayWait && CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed))
        {
            rest = rest[consumed..];
            mayWait = KeyWarmer.WarmNext(table, args, view) || _cold.Count > 0;
        }

        _cold.Clear();
        return mayWait;
    }

    /// <summary>Reads the pages of all payloads, many at a time, and waits for them.</summary>
    public void Warm(ReadOnlySpan<ReadOnlyMemory<byte>> payloads)
    {
        using var view = store.OpenView();
        view.Cold = _cold;
        for (var round = 0; _cold.BeginRound(round); round++)
        {
            foreach (var payload in payloads)
            {
                view.Database = 0;
                var rest = EntryHeader.CommandsOf(payload.Span);
                while (CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed))
                {
                    rest = rest[consumed..];
                    _ = KeyWarmer.WarmNext(table, args, view);
                }
            }
        }
    }
}
