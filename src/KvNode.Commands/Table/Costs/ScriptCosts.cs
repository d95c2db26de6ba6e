using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>The work of the scripts that this process has run lately. Nothing else says before a run how long it will take.</summary>
/// <remarks>A new script counts as a long one, and a new library too. So at most one new or long script of a node's clients is in flight, and
/// others' writes enter the log between two of them. The table is small and forgets: that costs a script the wait of a new one. Any
/// thread.</remarks>
internal static class ScriptCosts
{
    private const int Slots = 1 << 14;
    private const long Long = CommandLimits.CostInFlightMax + 1;

    /// <summary>A step takes as long as two bytes of a stored value, the unit of <see cref="CommandCost"/>.</summary>
    private const int StepCost = 2;

    /// <summary>The cost of compiling a byte of source, at worst.</summary>
    public const int CompileCost = 64;

    /// <summary>After a long run, this share of the cost is forgotten with each short one.</summary>
    private const int ForgottenShare = 16;

    // The upper half of each slot is the script's hash, the lower half the cost.
    private static readonly long[] s_known = new long[Slots];

    // For each slot: the logarithm of the largest key on which the script has been tried since its last long run.
    private static readonly byte[] s_tried = new byte[Slots];

    /// <summary>For the rows of the commands that run scripts which may write.</summary>
    public static CommandWork Work { get; } = static (args, _) => Estimate(args);

    public static long Estimate(CommandArgs args)
    {
        if (Ascii.EqualsIgnoreCase(args[0], "SCRIPT"u8))
        {
            // SCRIPT LOAD compiles the source, and does not run it.
            return Math.Min(Long, (long)args.Raw.Length * CompileCost);
        }

        var hash = HashOf(args);
        var known = Volatile.Read(ref s_known[hash % Slots]);
        return known >> 32 == hash ? (uint)known : Long;
    }

    /// <summary>A script that was short with small keys may copy or walk a large one. So its first call with such a key must run alone.</summary>
    /// <returns>True once for each size of key.</returns>
    public static bool TryBeginTrial(CommandSpec spec, CommandArgs args, KeyspaceView view)
    {
        var size = CommandCost.OfLargestKey(spec, args, view);
        if (size < CommandLimits.LargeCommandBytes)
        {
            return false;
        }

        ref var tried = ref s_tried[HashOf(args) % Slots];
        var before = tried;
        tried = Math.Max(before, (byte)long.Log2(size));
        return tried > before;
    }

    /// <param name="args">The command that ran the script.</param>
    /// <param name="steps">Steps of the interpreter.</param>
    /// <param name="walked">Bytes of stored values that the script's commands went through, or the price of compiling it.</param>
    public static void Note(CommandArgs args, long steps, long walked)
    {
        var hash = HashOf(args);
        ref var slot = ref s_known[hash % Slots];
        var known = Volatile.Read(ref slot);
        var before = known >> 32 == hash ? (uint)known : 0L;
        var cost = Math.Min(Long, Math.Max((steps * StepCost) + walked, before - (before / ForgottenShare)));
        var noted = ((long)hash << 32) | cost;
        if (noted != known)
        {
            // Every socket loop reads this cache line for each call.
            Volatile.Write(ref slot, noted);
        }

        if (cost >= CommandLimits.LargeCommandBytes)
        {
            s_tried[hash % Slots] = 0;
        }
    }

    /// <summary>Of the command's name and the source, the SHA-1 or the function's name. Never negative.</summary>
    private static int HashOf(CommandArgs args)
    {
        const int ArgumentsOfAs = 2;
        var command = args[0].SequenceEqual("AS"u8) ? ArgumentsOfAs : 0;
        var hashes = KeyComparer.Instance;
        return ((hashes.GetHashCode(args[command]) * 31) + hashes.GetHashCode(args[command + 1])) & int.MaxValue;
    }
}
