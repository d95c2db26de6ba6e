using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using Microsoft.Extensions.Logging;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Brings the writes of a source into the log.</summary>
/// <param name="skipped">Null: what cannot be stored ends the connection.</param>
internal sealed class SourceWrites(SourceLog log, SkippedData? skipped, SkippedSearch search, IFeatureHost host) : IStreamTarget, IDisposable
{
    private readonly RespWriter _refusal = new();
    private readonly RespWriter _rewritten = new() { BytesMax = int.MaxValue };

    public bool IsFull => log.Bytes >= TransferLimits.SourceEntryBytes;

    public void Dispose()
    {
        _refusal.Dispose();
        _rewritten.Dispose();
    }

    public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
    {
        if (SlotMigration.IsNote(args) || search.TrySkip(args))
        {
            return;
        }

        if (log.WriteBytesMax is var bytesMax && (long)log.Bytes + args.Raw.Length - TransferLimits.SourceEntryBytes > bytesMax)
        {
            throw new LongWriteException(bytesMax);
        }

        if (SlotMigration.IsTrim(args) || SlotMigration.IsFlush(args))
        {
            log.Commit(log.Position with { Phase = SourcePhase.Connect });
            throw new SourceException("it has deleted the keys of whole slots, so all keys are copied anew");
        }

        if (database < host.State.Databases && NewerStreamChanges.IsOne(args))
        {
            log.Add(database, NewerStreamChanges.CommandOf(args));
        }
        else if (Problem(spec, args, database) is not { } problem)
        {
            _rewritten.Reset();
            log.Add(database, RelativeTimes.TryReplaceInRestore(args, host.WallMs, _rewritten) ? _rewritten.Written : args.Raw);
        }
        else if (skipped is null)
        {
            throw new SourceException(problem);
        }
        else
        {
            skipped.Add(problem);
        }
    }

    public bool Commit(long offset, int database, bool waits)
    {
        if (offset != log.Position.Offset)
        {
            log.Commit(log.Position with { Offset = offset, Database = database });
        }

        return true;
    }

    /// <summary>It brings or deletes the source text of scripts and functions, and runs none.</summary>
    private static bool IsSource(CommandSpec spec) =>
        spec.Name.StartsWith("FUNCTION", StringComparison.Ordinal) || spec.Name.StartsWith("SCRIPT", StringComparison.Ordinal);

    private string? Problem(CommandSpec? spec, CommandArgs args, int database)
    {
        _refusal.Reset();
        return spec is not (WriteCommand or ReadCommand) || spec.Level > host.Level || !spec.ArityFits(args.Count) || (spec.Cost.AppliesSlowly && !IsSource(spec))
                ? $"it has written with {Encoding.Latin1.GetString(args[0])}, which KvNode cannot repeat"
            : !CommandTable.Fits(spec, args, _refusal, (int)CommandLimits.ValueBytes.Max)
                ? $"it has written what KvNode refuses ({spec.Name}): {Encoding.Latin1.GetString(_refusal.Written).Trim()}"
            : log.ProblemOf(database);
    }
}

/// <summary>Counts what the cluster leaves out of its source, and names each kind once.</summary>
internal sealed class SkippedData(SourceState state, ILogger log)
{
    private const int KindsNamedMax = 100;

    private readonly HashSet<string> _named = [with(StringComparer.Ordinal)];

    /// <param name="problem">Why it cannot be stored.</param>
    /// <param name="kind">Problems of one kind are named once; null: its text is its kind.</param>
    public void Add(string problem, string? kind = null)
    {
        state.Progress = state.Progress with { Skipped = state.Progress.Skipped + 1 };
        if (_named.Count < KindsNamedMax && _named.Add(kind ?? problem))
        {
            TransferLog.SourceSkips(log, state.Current?.Address ?? "", problem);
        }
    }
}
