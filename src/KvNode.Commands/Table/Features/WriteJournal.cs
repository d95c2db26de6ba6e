using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>Collects the writes that have succeeded, also within a transaction or a script. Only a restore keeps one.</summary>
/// <remarks>It also collects the reads of scripts that can delete a key, because such a script may skip its DEL if the key is missing.
/// The work budget or a full disk can still take a write back, so the reader empties the journal only between two entries.</remarks>
internal sealed class WriteJournal
{
    private static readonly SearchValues<string> Deletions = SearchValues.Create(
        [.. ((string[])["del", "delex", "getdel", "unlink"]).SelectMany(static name => (string[])[$"'{name}'", $"\"{name}\""])], StringComparison.OrdinalIgnoreCase);

    private readonly ConditionalWeakTable<IRunnable, StrongBox<bool>> _canDelete = [];
    private readonly List<(int Database, CommandSpec Row, long WallMs, WriteEffect Effect, byte[] Command)> _writes = [];
    private ArgRange[] _ranges = new ArgRange[16];
    private bool _takesReads;

    /// <param name="args">They are valid during the call.</param>
    public delegate void Visitor(int database, CommandSpec row, CommandArgs args, long wallMs, WriteEffect effect);

    public int Count => _writes.Count;

    /// <param name="replyAt">The position of the write's reply.</param>
    public void Add(WriteView view, CommandSpec row, CommandArgs args, RespWriter reply, int replyAt)
    {
        if (reply.Written[replyAt..] is not [(byte)'-', ..])
        {
            _writes.Add((view.Database, row, view.ClockOffset.ToWall(view.ClockMs), EffectOf(view, row, args), args.Behind(0)));
        }
    }

    public void BeginScript(IRunnable script) =>
        _takesReads = _canDelete.GetValue(script, static known => new(Encoding.Latin1.GetString(known.Source).AsSpan().ContainsAny(Deletions))).Value;

    /// <summary>A script that may write has run this read.</summary>
    public void AddRead(WriteView view, CommandSpec row, CommandArgs args)
    {
        if (_takesReads)
        {
            _writes.Add((view.Database, row, view.ClockOffset.ToWall(view.ClockMs), Effect: default, args.Behind(0)));
        }
    }

    /// <param name="count">An earlier <see cref="Count"/>.</param>
    public void UndoTo(int count) => _writes.RemoveRange(count, _writes.Count - count);

    public void Drain(Visitor visit)
    {
        foreach (var (database, row, wallMs, effect, command) in _writes)
        {
            Invariant.Check(CommandReader.TryParse(command, ref _ranges, out var args, out _), "a command that has run is whole");
            visit(database, row, args, wallMs, effect);
        }

        _writes.Clear();
    }

    private static WriteEffect EffectOf(WriteView view, CommandSpec row, CommandArgs args)
    {
        // The nodes have not done these lookups, so they must not count against the write's budget.
        using var paused = view.Meter.Pause();
        Dictionary<int, long>? others = null;
        foreach (var at in new KeyPositions(row, args))
        {
            var exists = view.TryGetInfo(args[at], out var info);
            if (!exists || info.Revision != view.Revision)
            {
                (others ??= [])[at] = exists ? 0 : WriteEffect.Missing;
            }
        }

        return new WriteEffect(view.Revision, others);
    }
}

/// <param name="Others">The results of <see cref="RevisionOf"/> for the keys that do not have this revision, by their positions.</param>
internal readonly record struct WriteEffect(long Revision, Dictionary<int, long>? Others)
{
    /// <summary>The key does not exist after the write.</summary>
    public const long Missing = -1;

    /// <returns>The key's new revision, or <see cref="Missing"/>. 0: the write has left the key as it was, as a SETNX of a key that exists does.</returns>
    public long RevisionOf(int keyAt) => Others?.GetValueOrDefault(keyAt, Revision) ?? Revision;
}
