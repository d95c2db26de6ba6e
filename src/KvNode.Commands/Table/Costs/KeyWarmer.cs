using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>Finds the pages that a command will read, from its arguments alone. It changes no result.</summary>
internal static class KeyWarmer
{
    /// <summary>Notes in the view's <see cref="KeyspaceView.Cold"/> the next page that each key lacks. Of a collection, each other argument is
    /// taken for a field or a member, unless the row has a <see cref="CostRules.MemberStep"/>. A wrong guess finds a page that the collection has anyway.</summary>
    /// <returns>True when a key is a collection with items on disk. The command may then need further pages.</returns>
    public static bool Warm(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        try
        {
            return WarmKeys(spec, args, view);
        }
        catch (IOException e) when (view.Survives(e))
        {
            // The command will meet the damage itself, or replace it.
            return false;
        }
    }

    /// <summary>The same for a command among others, of which nobody has checked anything. A SELECT changes the view's database.</summary>
    public static bool WarmNext(CommandTable table, CommandArgs args, KeyspaceView view)
    {
        if (args.Count < 2 || !table.TryFindRow(args, out var spec) || !spec.ArityFits(args.Count) || !LooksUpKeys(spec, args, view.ReadsReplacedKeys))
        {
            return false;
        }

        if (spec is LocalCommand { Name: "SELECT" } && DatabaseNumber.TryParse(args[1], out var database))
        {
            view.Database = database;
        }

        return NamesKeys(spec) && Warm(spec, args, view);
    }

    /// <param name="readsReplacedKeys">See <see cref="KeyspaceView.ReadsReplacedKeys"/>.</param>
    public static bool LooksUpKeys(CommandSpec spec, CommandArgs args, bool readsReplacedKeys) => readsReplacedKeys || spec.Cost.IsBlind?.Invoke(args) != true;

    public static bool NamesKeys(CommandSpec spec) => spec.HasKeys && !spec.KeyAccess.HasFlag(KeyAccess.NotKey);

    private static bool WarmKeys(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var isCollection = false;
        foreach (var at in new KeyPositions(spec, args))
        {
            var chunked = default(StringValue);
            if (args[at].Length > StoreLimits.KeyBytesMax || view.Warm(args[at], out chunked, withEnds: spec.Cost.MemberStep == 0) is not (not 0 and var id))
            {
                if (chunked.IsInChunks)
                {
                    StringParts.Warm(spec, args, chunked);
                }

                continue;
            }

            // Commands with several keys name no members, or as many as keys.
            var isAlone = !isCollection && (spec.Keys.First == spec.Keys.Last || args.Count <= CommandCost.FewArguments);
            isCollection = true;
            for (var i = args.Count - 1; isAlone && i > at; i -= Math.Max(1, spec.Cost.MemberStep))
            {
                view.WarmMember(id, args[i]);
            }
        }

        return isCollection;
    }
}
