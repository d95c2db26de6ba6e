using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>The cost of all commands of a transaction, estimated before it runs: see <see cref="CommandCost"/>.</summary>
internal struct TransactionCost
{
    // So few short values cost no more than the transaction's way to the log.
    private const int FewReaders = 16;

    // The cost of moving or removing an item, beside its bytes. To read one costs a part of that.
    private const int ItemCost = 128;
    private const int ReadShare = 4;

    // Beyond, all estimates have the same effect.
    public const long EstimateMax = 1L << 40;

    private int _readers;
    private bool _isCostly;

    /// <inheritdoc cref="CostRules.AppliesSlowly"/>
    public bool AppliesSlowly { get; private set; }

    /// <summary>Of all commands together.</summary>
    public readonly WorkBound Bound => _readers switch
    {
        _ when _isCostly => WorkBound.None,
        0 => WorkBound.Arguments,
        <= FewReaders => WorkBound.ShortValues,
        _ => WorkBound.None,
    };

    public void Add(CommandSpec spec, CommandArgs args)
    {
        var readsValues = CommandCost.ReadsValues(spec, args);
        _readers += readsValues ? 1 : 0;
        AppliesSlowly |= spec.Cost.AppliesSlowly;
        _isCostly |= CommandCost.BoundOf(spec, args) == WorkBound.None || spec.Cost.LengthAfter is not null || spec.Cost.Work is not null
            || (readsValues && spec is ReadCommand && !spec.Flags.HasFlag(CommandFlags.Fast));
    }

    /// <summary>Looks at every key of the commands.</summary>
    /// <param name="commands">As the log has them, without the transaction's header.</param>
    /// <param name="view">With the database of the first command selected.</param>
    /// <param name="most">The estimate ends when it is beyond.</param>
    public static long Estimate(CommandTable table, ReadOnlySpan<byte> commands, KeyspaceView view, long most = EstimateMax)
    {
        view.IsEstimatingStep = true;
        try
        {
            return Sum(table, commands, view, most);
        }
        catch (IOException e) when (view.Survives(e))
        {
            return CommandCost.OfDamaged + commands.Length;
        }
        finally
        {
            view.IsEstimatingStep = false;
        }
    }

    private static long Sum(CommandTable table, ReadOnlySpan<byte> commands, KeyspaceView view, long most)
    {
        var grown = new Dictionary<int, Grown>();
        var ranges = new ArgRange[16];
        var cost = 0L;
        while (!commands.IsEmpty && cost <= most)
        {
            var parsed = CommandReader.TryParse(commands, ref ranges, out var args, out var consumed);
            Invariant.Check(parsed, "a command that was accepted parses again");
            commands = commands[consumed..];
            _ = table.TryFindRow(args, out var spec);
            if (spec is LocalCommand && DatabaseNumber.TryParse(args[1], out var database))
            {
                view.Database = database;
            }
            else if (ReferenceEquals(spec!.Cost.Work, CommandCost.OfScript))
            {
                // The scripts share one budget.
                cost += CommandCost.OfArguments(args);
            }
            else
            {
                var ofStored = CommandCost.EstimateAtOnce(spec!, args, view);
                cost += ofStored + OfGrown(spec!, args, view, grown, ofStored);
            }
        }

        return cost;
    }

    /// <summary>Estimates what a command does with the transaction's own earlier writes to its keys: the view does not show them.</summary>
    private static long OfGrown(CommandSpec spec, CommandArgs args, KeyspaceView view, Dictionary<int, Grown> grown, long ofStored)
    {
        var keys = spec.Keys;
        var last = keys.Last < 0 ? args.Count + keys.Last : keys.Last;
        var readsValues = CommandCost.ReadsValues(spec, args);
        var (text, items, taken) = (0L, 0L, default(Grown));
        for (var i = keys.First; i > 0 && i <= last; i += keys.Step)
        {
            _ = view.Exists(args[i]);
            var name = NameOf(view, args[i]);
            if (readsValues && grown.TryGetValue(name, out var key))
            {
                text += IsOfItems(spec) || spec.Cost.Parts is not null ? 0 : key.Text;
                items += IsOfText(spec) ? 0 : ItemsPassed(spec, args, ref key);
                if (i > keys.First || !Replaces(spec))
                {
                    taken = new Grown(taken.Text + key.Text, taken.Items + key.Items);
                }

                grown[name] = key;
            }

            if (spec.KeyRules.FurtherAccess.HasFlag(KeyAccess.Overwrite))
            {
                // The target of RENAME and COPY is only written, and gets all items.
                taken.Items += view.CountItems(args[i]) * ItemCost;
                break;
            }
        }

        var ofValues = ofStored - CommandCost.OfArguments(args);
        if (text > 0 && spec.Cost.MultipliesLengths)
        {
            var values = Math.Min(text + ofValues, int.MaxValue);
            text = Math.Min(values * values, CommandLimits.PipelinedCostMax);
        }

        if (spec is WriteCommand)
        {
            Grow(spec, args, view, grown, last == keys.First ? default : new Grown(taken.Text + ofValues, taken.Items + ofValues));
        }

        return text + items;
    }

    /// <summary>A command that goes through few items costs nothing more when there are many, and none is removed twice.</summary>
    private static long ItemsPassed(CommandSpec spec, CommandArgs args, ref Grown key)
    {
        if (spec.Cost.Work is null && (spec.Cost.LeavesItems || spec.Flags.HasFlag(CommandFlags.Fast)))
        {
            return 0;
        }

        if (spec.Cost.PassesRemovedOnly?.Invoke(args) != true)
        {
            return spec is WriteCommand ? key.Items : key.Items / ReadShare;
        }

        var removed = key.Removable;
        key.Removable = 0;
        return removed;
    }

    /// <param name="taken">A key may get this from the others.</param>
    private static void Grow(CommandSpec spec, CommandArgs args, KeyspaceView view, Dictionary<int, Grown> grown, Grown taken)
    {
        const KeyAccess Adds = KeyAccess.Insert | KeyAccess.Update | KeyAccess.Overwrite;
        if (spec.KeyRules.FurtherAccess == KeyAccess.None && (spec.KeyAccess & Adds) == KeyAccess.None)
        {
            return;
        }

        var keys = spec.Keys;
        var last = keys.Last < 0 ? args.Count + keys.Last : keys.Last;
        var writesAll = spec.KeyRules.FurtherAccess == KeyAccess.None
            || (spec.KeyRules.FurtherAccess & (KeyAccess.Overwrite | KeyAccess.ReadWrite)) != KeyAccess.None;
        var first = spec.KeyRules.FurtherAccess.HasFlag(KeyAccess.Overwrite) ? keys.First + 1 : keys.First;
        var length = args.Raw.Length + (spec.Cost.LengthAfter?.Invoke(args) ?? 0);
        for (var i = first; i > 0 && i <= (writesAll ? last : first); i += keys.Step)
        {
            var written = keys.Step > 1 ? args[i + 1].Length : length;
            var name = NameOf(view, args[i]);
            var key = grown.GetValueOrDefault(name);
            if (!IsOfItems(spec))
            {
                key.Text = spec.Cost.GrownLength?.Invoke(args, key.Text) ?? Math.Max(key.Text, written + taken.Text);
            }

            if (!IsOfText(spec))
            {
                var added = written + ((long)args.Count * ItemCost) + taken.Items;
                key.Items = Replaces(spec) ? added : key.Items + added;
                key.Removable += added;
            }

            grown[name] = key;
        }
    }

    /// <summary>The command makes its first key anew from the others, as SUNIONSTORE does.</summary>
    private static bool Replaces(CommandSpec spec) => spec.KeyAccess.HasFlag(KeyAccess.Overwrite) && spec.KeyRules.FurtherAccess != KeyAccess.None;

    private static bool IsOfText(CommandSpec spec) => spec.Group.Values == GroupValues.Strings;

    private static bool IsOfItems(CommandSpec spec) => spec.Group.Values == GroupValues.Collections;

    // The estimate is too high when two keys share a name.
    private static int NameOf(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        var hash = new HashCode();
        hash.Add(view.Database);
        hash.AddBytes(key);
        return hash.ToHashCode();
    }

    /// <summary>The most that the transaction may have written to one key, in the unit of <see cref="CommandCost"/>.</summary>
    /// <param name="Text">If the key is a string.</param>
    /// <param name="Items">If it is a collection.</param>
    private record struct Grown(long Text, long Items)
    {
        /// <summary>The part of the items that no command has paid for to remove.</summary>
        public long Removable { get; set; } = Items;
    }
}
