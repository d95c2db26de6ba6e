using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Blooms;

/// <summary>Makes the rows of Bloom filters, and the replies that they share.</summary>
internal static class BloomRows
{
    private const string Complexity = "O(K) for each item, where K is the number of hash functions of all sub-filters.";

    private static readonly CommandGroup Group = new("bf", AclCategories.Bloom, KeyEventKinds.Module, GroupValues.Collections);

    public static ReadOnlySpan<byte> NotFound => "ERR not found"u8;

    public static WriteCommand Write(
        string name, int arity, CommandFlags flags, BudgetRule budget, string syntax, string summary, WriteHandler run, CommandWork? work = null, RecordFinder? records = null) =>
        new(name, arity, KeySpec.At(1), CommandFlags.DenyOutOfSpace | flags, Group, summary, run)
        {
            Syntax = syntax,
            Complexity = Complexity,
            Level = Since.BloomsAndTimeSeries,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = budget,
            Cost = new() { LeavesItems = true, Work = work, Records = records },
            Event = KeyEvent.Plain(name),
        };

    public static ReadCommand Read(
        string name, int arity, CommandFlags flags, string syntax, string summary, ReadHandler run, CommandWork? work = null, RecordFinder? records = null) =>
        new(name, arity, KeySpec.At(1), flags, Group, summary, run)
        {
            Syntax = syntax,
            Complexity = Complexity,
            Level = Since.BloomsAndTimeSeries,
            Cost = new() { LeavesItems = true, Work = work, Records = records },
        };

    /// <summary>Estimates a command with many items.</summary>
    public static long OfItems(CommandArgs args, Storage.KeyspaceView view)
    {
        const int HashesOfNewFilter = 8;
        using var filter = view.Bloom(args[1]);
        var lookups = filter.Exists ? (long)filter.Head.Last.Hashes + (3L * filter.Head.Chain.Layers) : HashesOfNewFilter;
        return args.Count * lookups * CommandCost.StepCost;
    }

    public static void Answer(RespWriter reply, bool isTrue)
    {
        if (reply.Protocol == 3)
        {
            reply.Raw(isTrue ? "#t\r\n"u8 : "#f\r\n"u8);
        }
        else
        {
            reply.Integer(isTrue ? 1 : 0);
        }
    }
}
