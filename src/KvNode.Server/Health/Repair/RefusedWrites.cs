using System.Runtime.ExceptionServices;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Acts on a write of a single node that has met damage. Apply thread.</summary>
/// <remarks>A running node notes the refusal before it answers, and its replay then leaves the write out. So a write that meets damage in the replay was
/// acknowledged, and the damage is newer. A transaction that has moved money from a rotten key to a sound one would be missing from the sound one, and
/// no read would show that. Such a replay ends the start.</remarks>
/// <param name="logStart">The last index that the log does not have any more; null during the replay.</param>
internal sealed class RefusedWrites(OmissionFile omissions, KvStateMachine machine, Func<ulong?> logStart, ILogger log)
{
    /// <exception cref="DiskFormatException">Clients could read keys that lack an acknowledged write.</exception>
    public void OnRefused(RefusedWrite write)
    {
        if (machine.PresentIndex <= machine.OnlyMember?.FallbackIndex)
        {
            // Another member may have acknowledged the write.
            ExceptionDispatchInfo.Throw(write.Damage);
        }

        if (write.IsOfPrimary)
        {
            // The primary has executed it, so others may too.
            return;
        }

        if (logStart() is { } beforeFirst)
        {
            omissions.Add(machine.PresentPart, write.Place, beforeFirst);
        }
        else if (ChangesOnlyFailingKey(write.Logged, write.Damage))
        {
            Log.ReplayedWriteLost(log, write.Command.DisplayName, machine.PresentIndex, StoreDamage.FindingOf(write.Damage));
        }
        else
        {
            throw new DiskFormatException(
                $"entry {machine.PresentIndex} of the log cannot be replayed, and a client may have got its reply. Save the sound keys with kvnode salvage, "
                + $"or restore a backup. The reason is that {StoreDamage.FindingOf(write.Damage)}");
        }
    }

    /// <summary>Without the work of a refused write, a paced payload would stop later, and execute writes that a later entry repeats.</summary>
    public void OnPostponed(Omission rest)
    {
        if (omissions.Has(machine.PresentPart) && logStart() is { } beforeFirst)
        {
            omissions.Add(machine.PresentPart, rest, beforeFirst);
        }
    }

    /// <summary>Each command for a key whose own record is damaged fails, so nobody can miss the write.</summary>
    private static bool ChangesOnlyFailingKey(ReadOnlySpan<byte> logged, Exception damage)
    {
        var ranges = new ArgRange[16];
        if (!CommandReader.TryParse(logged, ref ranges, out var args, out var consumed) || !CommandTable.Default.TryFindRow(args, out var row))
        {
            return false;
        }

        if (row.Name == "SELECT")
        {
            return ChangesOnlyFailingKey(logged[consumed..], damage);
        }

        if (row is not WriteCommand || damage is not DiskFormatException { Key: { } key, IsOfItem: false })
        {
            return false;
        }

        // A script has no keys here.
        var keys = 0;
        foreach (var at in new KeyPositions(RunAsCommands.SentBy(row, ref args), args))
        {
            keys++;
            if (!args[at].SequenceEqual(key))
            {
                return false;
            }
        }

        return keys > 0;
    }
}
