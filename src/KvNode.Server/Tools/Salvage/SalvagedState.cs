using System.Security.Cryptography;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Storage;
using KvNode.Storage.Salvage;

namespace KvNode.Server.Tools;

/// <summary>An entry that could not be applied at all.</summary>
internal sealed record ReplayFailure(ulong Index, string Reason);

/// <summary>The open store of a salvage. It replays the log as a single node does, so a write that needs a lost key is left out as a whole.</summary>
internal sealed class SalvagedState : IDisposable
{
    private const int PasswordDigits = 64;

    private readonly LostKeys _lost;
    private readonly Store _store;
    private readonly KvStateMachine _machine;
    private readonly List<string> _ofLog = [];
    private readonly UserDirectory _users;
    private bool _lacksEntries;

    public SalvagedState(string directory, LostKeys lost)
    {
        _lost = lost;

        // Only the write buffer remembers that a lost key was deleted, so no timer flushes it.
        _store = Store.Open(directory, new StoreOptions { Layouts = DataTypes.Layouts, Lost = lost, FlushInterval = TimeSpan.FromDays(1), Fatal = new FatalExit().End });
        var executor = new Executor(CommandTable.Default, new ServerStats()) { WriteRefused = NoteRefused };
        _machine = new KvStateMachine(_store, executor) { OnlyMember = new OnlyMember(static () => false) { IsForAllEntries = true } };
        _machine.LoadState();
        _users = executor.State.Users;
    }

    /// <summary>Applies all entries that follow the store, as <c>kvnode recover</c> would: also those that the node did not know to be committed.</summary>
    /// <param name="failure">The result of an earlier attempt. The replay ends before that entry.</param>
    /// <returns>Null: the state is whole. Otherwise it can only be disposed.</returns>
    public ReplayFailure? Replay(string logDirectory, ReplayFailure? failure)
    {
        var restore = new ClusterRestore(_machine, ClusterLevel.OfThisProgram, _store.ClockMs);
        var stored = _machine.Durable;
        string? obstacle = null;

        // Since the last entry. Damage loses nothing if the store has all entries up to the next one.
        string? damage = null;
        try
        {
            var commit = LogBrowser.ReadLog(logDirectory, Take, found => damage ??= found.Message);
            obstacle ??= damage;
            obstacle ??= commit > _store.AppliedIndex ? "the log no longer has them" : null;
        }
        catch (Exception e) when (e is LogCorruptException or DirectoryNotFoundException)
        {
            obstacle = e.Message;
        }
        catch (Exception e) when (failure is null && (StoreDamage.Explains(e) || e is EntryFailedException))
        {
            _store.AbandonBatch();
            return new ReplayFailure(_store.AppliedIndex + 1, e.Message);
        }

        if (obstacle is not null)
        {
            _lacksEntries = true;
            _ofLog.Add($"all writes after entry {_store.AppliedIndex}: {obstacle}");
        }

        return null;

        void Take(LoggedEntry entry)
        {
            obstacle ??= ObstacleOf(entry.Id, stored, failure, damage);
            damage = null;
            if (obstacle is null && entry.Id.Index > stored.Index)
            {
                restore.Apply(entry);
            }
        }
    }

    /// <summary>One line for each.</summary>
    public List<string> ListLosses()
    {
        using var view = _store.OpenView();
        return [.. StoreSalvage.LossesIn(view, _lost).Select(Describe), .. _ofLog];
    }

    /// <summary>A user <c>default</c> without a record needs no password. So it gets a random one if a loss may have taken its own.</summary>
    /// <returns>That password; null if the user is not open, or is certain to have been open before.</returns>
    public string? CloseDefaultUser()
    {
        using var view = _store.OpenView(out var engineState);
        var mayBeLost = _lacksEntries || StoreSalvage.LossesIn(view, _lost).Exists(static loss => loss.Database == KeyspaceView.SystemDatabase);
        if (!mayBeLost || !_users.Default.Rights.IsOpen || _store.AppliedIndex == 0)
        {
            return null;
        }

        var password = RandomNumberGenerator.GetHexString(PasswordDigits, lowercase: true);
        var batch = _store.BeginBatch();
        batch.BeginCommand();
        using (new SystemDatabase(batch))
        {
            batch.SetString(UserDirectory.KeyOfDefault, UserDirectory.RecordOf(UserRights.From([.. _users.Default.Rights.Rules, ">" + password])));
        }

        _store.Publish(_store.AppliedIndex + 1, view.Term, _store.ClockMs, engineState);
        return password;
    }

    public ISnapshotReader OpenSnapshot() => _machine.OpenBackup();

    public void Dispose()
    {
        _machine.Dispose();
        _store.Dispose();
    }

    private static string Describe(Loss loss)
    {
        var isSystem = loss.Database == KeyspaceView.SystemDatabase;
        var noun = isSystem ? "system record" : "key";
        var place = isSystem ? " (check the users, settings, functions and indexes)" : $" in database {loss.Database}";
        if (loss.Key is { } key)
        {
            return $"{noun} {KeyText.ShowWhole(key)}{place}{(loss.IsOfItems ? ", because some of its items are damaged" : "")}";
        }

        var after = loss.After is null ? "the beginning" : KeyText.ShowWhole(loss.After);
        var before = loss.Before is null ? "the end" : KeyText.ShowWhole(loss.Before);
        return $"{noun}s between {after} and {before}{place}";
    }

    private string? ObstacleOf(EntryId entry, EntryId stored, ReplayFailure? failure, string? damage)
    {
        if (entry.Index == stored.Index && entry.Term != stored.Term)
        {
            return "the log does not belong to this store";
        }

        if (entry.Index > _store.AppliedIndex + 1)
        {
            return damage ?? $"the log begins with entry {entry.Index}";
        }

        return entry.Index == failure?.Index ? $"the next entry cannot be applied, because {failure.Reason}" : null;
    }

    private void NoteRefused(RefusedWrite write)
    {
        var logged = write.Logged;
        List<string> keys = [];
        var ranges = new ArgRange[16];
        for (; CommandReader.TryParse(logged, ref ranges, out var args, out var consumed); logged = logged[consumed..])
        {
            if (CommandTable.Default.TryFindRow(args, out var row) && row is WriteCommand)
            {
                var sent = RunAsCommands.SentBy(row, ref args);
                foreach (var at in new KeyPositions(sent, args))
                {
                    keys.Add(KeyText.ShowWhole(args[at]));
                }
            }
        }

        var name = write.Command is TransactionCommand ? "a transaction" : write.Command.DisplayName;
        var stale = keys.Count == 0 ? "" : $"; these keys lack its effect: {string.Join(' ', keys.Distinct(StringComparer.Ordinal))}";
        _ofLog.Add($"{name} of entry {_machine.PresentIndex}, because {write.Damage.Message}{stale}");
    }
}
