using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Finds the cold pages that the commands of log entries will read. One thread at a time.</summary>
/// <remarks>The node that took a write from its client has warmed it already. The other nodes and a replay have not.</remarks>
internal sealed class EntryWarmer(Store store, CommandTable table)
{
    // After so many commands in a row that lacked no page, only a sample is looked up.
    private const int CachedCommandsMin = 1024;
    private const int CommandsOfSample = 8;

    private readonly ColdPages _cold = new();
    private ArgRange[] _ranges = new ArgRange[16];
    private long _cachedCommands;

    /// <summary>The commands that <see cref="Warm"/> has looked up. Only tests of cost read it.</summary>
    public long Checks { get; private set; }

    /// <summary>Whether applying the payload may have to wait for the disk. This call does not wait.</summary>
    public bool MayWait(ReadOnlySpan<byte> payload)
    {
        using var view = store.OpenView();
        view.Cold = _cold;
        view.DeletedItemsMax = Limits.PromptItemsMax;
        var mayWait = false;
        var fetched = 0;
        var rest = EntryHeader.CommandsOf(payload);
        while (!mayWait && CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed))
        {
            rest = rest[consumed..];
            if (--fetched < 0 && LooksUpKeys(args, view))
            {
                fetched = ReadAhead.Fetch(args, rest, view);
            }

            mayWait = KeyWarmer.WarmNext(table, args, view, CommandLimits.EarlyWarmWorkMax) || _cold.Count > 0;
        }

        _cold.Clear();
        return mayWait;
    }

    /// <summary>Reads the pages of all payloads, many at a time, and waits for them.</summary>
    /// <remarks>The caller waits for a page that the sample misses when it applies the command. It would wait for it here too, only together with others.</remarks>
    public void Warm(ReadOnlySpan<ReadOnlyMemory<byte>> payloads)
    {
        using var view = store.OpenView();
        view.Cold = _cold;
        for (var round = 0; _cold.BeginRound(round); round++)
        {
            foreach (var payload in payloads)
            {
                FindPages(EntryHeader.CommandsOf(payload.Span), view);
            }
        }
    }

    private bool LooksUpKeys(CommandArgs args, KeyspaceView view) =>
        args.Count > 1 && table.TryFindRow(args, out var spec) && spec.ArityFits(args.Count) && KeyWarmer.LooksUpKeys(spec, args, view);

    private void FindPages(ReadOnlySpan<byte> commands, KeyspaceView view)
    {
        view.Database = 0;
        while (CommandReader.TryParse(commands, ref _ranges, out var args, out var consumed))
        {
            commands = commands[consumed..];
            if (_cachedCommands < CachedCommandsMin || IsInSample(args))
            {
                Checks++;
                _ = KeyWarmer.WarmNext(table, args, view, CommandLimits.WarmWorkMax);
                _cachedCommands = _cold.Count > 0 ? 0 : _cachedCommands + 1;
            }
        }
    }

    // A fixed step could miss one command of a repeated pipeline each time. A long command may lack many pages by itself.
    private static bool IsInSample(CommandArgs args) =>
        Random.Shared.Next(CommandsOfSample) == 0 || args.Count > CommandCost.FewArguments || Ascii.EqualsIgnoreCase(args[0], "SELECT"u8);
}
