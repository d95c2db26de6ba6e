using System.Diagnostics.CodeAnalysis;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>Finds the pages that a command will read: those of its keys, and of the records that its row names. It changes no result.</summary>
/// <remarks>One call notes in the view's <see cref="KeyspaceView.Cold"/> the next page that each record lacks. The caller fetches these pages together,
/// and calls again until none is missing. So a BF.ADD reads its eight blocks at the same time, and before the thread that applies all writes needs them.</remarks>
internal static class KeyWarmer
{
    [ThreadStatic]
    private static WorkMeter? t_meter;

    /// <param name="workMax">The row's <see cref="RecordFinder"/> ends at so many units of the meter.</param>
    /// <returns>True when a key is a collection with items on disk. The command may then need further pages.</returns>
    public static bool Warm(CommandSpec spec, CommandArgs args, KeyspaceView view, long workMax)
    {
        var meter = view.Meter;
        view.Meter = t_meter ??= new WorkMeter();
        view.Meter.Start(workMax);
        using var uninterrupted = ReadQuota.Enter(null);
        try
        {
            if (spec is WriteCommand && (spec.Cost.Records is not null || spec.Reach.InnerCommandAt > 0))
            {
                // A write that makes a collection reads the settings. Their page has the other short records of the system database too.
                ClusterSettings.Warm(view);
            }

            var isCollection = WarmKeys(spec, args, view);
            if (spec.Reach.InnerCommandAt is > 0 and var at && at < args.Count && TryFindRow(CommandTable.Default, args.From(at), out var inner))
            {
                isCollection |= WarmKeys(inner, args.From(at), view);
            }

            return isCollection;
        }
        catch (IOException e) when (view.Survives(e))
        {
            // The command will meet the damage itself, or replace it.
            return false;
        }
        catch (LongWalkException)
        {
            // A neighbor has a name of megabytes, so nobody knows what the command lacks.
            return true;
        }
        finally
        {
            view.Meter = meter;
        }
    }

    /// <summary>The same for a command among others, of which nobody has checked anything. A SELECT changes the view's database.</summary>
    public static bool WarmNext(CommandTable table, CommandArgs args, KeyspaceView view, long workMax)
    {
        if (!TryFindRow(table, args, out var spec) || !LooksUpKeys(spec, args, view))
        {
            return false;
        }

        if (spec is LocalCommand { Name: "SELECT" } && DatabaseNumber.TryParse(args[1], out var database))
        {
            view.Database = database;
        }

        return NamesRecords(spec) && Warm(spec, args, view, workMax);
    }

    /// <param name="readsReplacedKeys">See <see cref="KeyspaceView.ReadsReplacedKeys"/>.</param>
    public static bool LooksUpKeys(CommandSpec spec, CommandArgs args, bool readsReplacedKeys) => readsReplacedKeys || spec.Cost.IsBlind?.Invoke(args) != true;

    public static bool LooksUpKeys(CommandSpec spec, CommandArgs args, KeyspaceView view) =>
        LooksUpKeys(spec, args, view.ReadsReplacedKeys && (spec.Keys != KeySpec.At(1) || view.ReadsReplacedKey(args[1])));

    public static bool LooksUpKeys(CommandSpec spec, CommandArgs args, Store store, int database) =>
        LooksUpKeys(spec, args, store.ReadsReplacedKeys && (spec.Keys != KeySpec.At(1) || store.ReadsReplacedKey(database, args[1])));

    public static bool NamesRecords(CommandSpec spec) => spec.HasKeys ? !spec.KeyAccess.HasFlag(KeyAccess.NotKey) : spec.Cost.Records is not null;

    private static bool TryFindRow(CommandTable table, CommandArgs args, [NotNullWhen(true)] out CommandSpec? spec)
    {
        spec = null;
        return args.Count > 0 && table.TryFindRow(args, out spec) && spec.ArityFits(args.Count);
    }

    private static bool WarmKeys(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var isCollection = false;
        var find = spec.Cost.Records;
        foreach (var at in new KeyPositions(spec, args))
        {
            if (args[at].Length > StoreLimits.KeyBytesMax)
            {
                continue;
            }

            var lacked = view.Cold!.Bytes;
            var hasItems = view.Warm(args[at], out var chunked, withEnds: spec.Cost.Records is null) != 0;
            var isHeadCached = hasItems || view.Cold.Bytes == lacked;
            isCollection |= hasItems;
            if (chunked.IsInChunks)
            {
                StringParts.Warm(spec, args, chunked);
            }

            if (find is not null && isHeadCached && !TryFind(find, args, at, view))
            {
                find = null;
            }
        }

        if (KeyPositions.NextTarget(spec, args) is > 0 and var target && args[target].Length <= StoreLimits.KeyBytesMax)
        {
            _ = view.Warm(args[target], out _, withEnds: false);
        }

        if (find is not null && !spec.HasKeys)
        {
            _ = TryFind(find, args, keyAt: 0, view);
        }

        return isCollection;
    }

    /// <returns>False when the finder has used up its work.</returns>
    private static bool TryFind(RecordFinder find, CommandArgs args, int keyAt, KeyspaceView view)
    {
        try
        {
            find(args, keyAt, view);
            return true;
        }
        catch (ColdPageException)
        {
            // The view has noted the page, and the next call goes on from there.
            return true;
        }
        catch (Exception e) when (e is OverBudgetException or LongWalkException)
        {
            return false;
        }
    }
}
