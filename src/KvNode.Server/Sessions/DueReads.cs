using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Tells before a read runs whether it may find a key that has expired, while the state's clock is not there yet. An entry of the log
/// must then move the clock first.</summary>
internal static class DueReads
{
    public static bool MayFind(CommandSpec spec, CommandArgs args, StoreReadView view, long timeMs)
    {
        try
        {
            if (ReadsUnnamedKeys(spec, args))
            {
                return view.ExpiresUntil(timeMs);
            }

            foreach (var at in new KeyPositions(spec, args))
            {
                _ = view.Exists(args[at]);
            }

            return view.EarliestExpiryMs <= timeMs;
        }
        catch (IOException e) when (view.Survives(e))
        {
            // Moving the clock is always correct, and the read meets the damage itself.
            return true;
        }
    }

    /// <summary>The same for the commands of a transaction. Leaves another database selected.</summary>
    /// <param name="transaction">As <see cref="TransactionHeader"/> describes it.</param>
    /// <param name="view">With the database of the first command selected.</param>
    public static bool MayFind(CommandTable table, ReadOnlySpan<byte> transaction, StoreReadView view, long timeMs)
    {
        var ranges = new ArgRange[16];
        var database = view.Database;
        while (CommandReader.TryParse(transaction, ref ranges, out var args, out var consumed) && table.TryFindRow(args, out var spec))
        {
            transaction = transaction[consumed..];
            view.Database = database;
            if (spec is LocalCommand)
            {
                _ = DatabaseNumber.TryParse(args[1], out database);
            }
            else if (spec is not TransactionCommand && MayFind(spec, args, view, timeMs))
            {
                return true;
            }
        }

        return false;
    }

    private static bool ReadsUnnamedKeys(CommandSpec spec, CommandArgs args) => spec.Keys == KeySpec.None || spec.Reach.NeedsAllKeys?.Invoke(args) == true;
}
