using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Removes due fields from the store. The leader finds their keys in its own index, and gives one bounded step at a time to the log.</summary>
/// <remarks>No reply depends on it: a due field is absent already. Events, invalidations and the HDEL for replicas come from it. A hash that goes
/// with its last field needs no step, because the store treats it as an expired key.</remarks>
internal sealed class FieldExpiry : IFeature
{
    private readonly Lock _lock = new();
    private volatile ITimer? _timer;

    public static CommandSpec[] NodeCommands { get; } =
    [
        new WriteCommand("FIELDS.EXPIRE", -3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Removes some of the fields that have expired in these hashes.", Step)
        {
            Syntax = "database key [database key ...]",
            Level = Since.FieldTtls,
        },
    ];

    /// <summary>Removes due fields of a hash that has some, and publishes the event.</summary>
    /// <inheritdoc cref="HashValue.RemoveDue"/>
    public static void RemoveDue(scoped in WriteContext cx, ReadOnlySpan<byte> key, ref int budget)
    {
        using (var hash = cx.Db.Hash(key))
        {
            var removed = hash.RemoveDue(ref budget);
            cx.Stats?.ExpiredFields += removed;
        }

        cx.Channels.Events.EndWithoutEvent();
        cx.Channels.Events.Publish(KeyEventKinds.Hash, "hexpired"u8, cx.Db.Database, key);
    }

    public void Start(IFeatureHost host, TimeProvider time)
    {
        _timer = time.CreateTimer(NodeWork.Guard(_ => _ = RunAsync(host)), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        host.Store.ItemTimesInUse.TurnedOn += (_, _) => WaitFor(CommandLimits.DueFieldsPollMilliseconds);
        WaitFor(CommandLimits.DueFieldsPollMilliseconds);
    }

    public void Stop()
    {
        lock (_lock)
        {
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>Answers 1 if it has used its budget, so that the keys may have further due fields.</summary>
    private static void Step(ref WriteContext cx)
    {
        var budget = CommandLimits.DueFieldsMax;
        var keyChanges = cx.Db.KeyChanges;
        cx.State.Indexes.NoteOnlyExpiry();
        for (var i = 1; i + 1 < cx.Args.Count && budget > 0; i += 2)
        {
            if (DatabaseNumber.TryParse(cx.Args[i], out var database) && !cx.Db.Hides(database, cx.Args[i + 1]))
            {
                using var selected = new SelectedDatabase(cx.Db, database);
                if (cx.Db.Hash(cx.Args[i + 1]).HasDueFields)
                {
                    RemoveDue(cx, cx.Args[i + 1], ref budget);
                }
            }
        }

        // Expiry does not count, because a copy has the same times.
        cx.Db.KeyChanges = keyChanges;
        cx.Reply.Integer(budget > 0 ? 0 : 1);
    }

    /// <summary>One pass over the due part of the index.</summary>
    private async Task RunAsync(IFeatureHost host)
    {
        if (!host.Store.HoldsItemTimes)
        {
            // The timer rests until the first field gets a time.
            return;
        }

        var nextMs = long.MaxValue;
        try
        {
            byte[]? from = null;
            while (Find(host, from) is { } due)
            {
                var reply = due.Keys.Count == 0 ? null : await host.ProposeAsync(Encode(due.Keys), isLong: true);
                if (reply is [(byte)':', (byte)'1', ..])
                {
                    continue;
                }

                if (reply is [not (byte)':', ..])
                {
                    await Task.Delay(DamageReply.Is(reply) ? CommandLimits.DamagedStepPauseMilliseconds : 0);
                    break;
                }

                from = due.Next;
                if (from is null)
                {
                    // A step may have given its keys a first time that is earlier than the one that the search has seen.
                    nextMs = reply is null ? due.NextMs : 0;
                    break;
                }
            }
        }
        finally
        {
            WaitFor(Math.Clamp(nextMs - host.TimeMs, CommandLimits.DueFieldsPauseMilliseconds, CommandLimits.DueFieldsPollMilliseconds));
        }
    }

    /// <returns>Null: this node has nothing to do.</returns>
    private DueItems? Find(IFeatureHost host, byte[]? from)
    {
        // The store is closed after Stop has returned.
        lock (_lock)
        {
            if (_timer is null || !host.IsLeader || host.State.IsClockHeld)
            {
                return null;
            }

            using var view = host.OpenView();
            var due = view.FindDueItems(from, host.TimeMs, CommandLimits.DueFieldKeysMax);

            // The shard that serves a hash may still extend the life of its fields.
            _ = due.Keys.RemoveAll(key => view.Hides(key.Database, key.Key));
            return due;
        }
    }

    private static byte[] Encode(List<ExpiredKey> keys) =>
        CommandArgs.Encode(["FIELDS.EXPIRE"u8.ToArray(), .. keys.SelectMany(static key => (byte[][])[CommandNumbers.Text(key.Database), key.Key])]);

    /// <summary>Sets the timer without a lock, because the apply thread calls this too. A timer that has been disposed ignores the change.</summary>
    private void WaitFor(long milliseconds) => _ = _timer?.Change(TimeSpan.FromMilliseconds(milliseconds), Timeout.InfiniteTimeSpan);
}
