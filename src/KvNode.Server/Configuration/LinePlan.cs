using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Configuration;

/// <summary>Decides what follows from the lines of the voters, and makes the one transaction that does it.</summary>
/// <remarks>
/// <para>A line counts when most voters have it and the cluster has recorded another one. It applies if one of them has seen it change. Otherwise
/// it is only recorded: a command has written it, or it is older than the notes.</para>
/// <para>A machine that replaces another has seen no change, and its file may be old. Its line applies only if such machines alone are a majority.
/// So one of them cannot side with a member that is still to be edited, and undo the edit.</para>
/// <para>No line gives back a revoked <see cref="Grants">grant</see>. The rest of such a line applies.</para>
/// </remarks>
internal sealed class LinePlan
{
    private readonly ClusterState _state;
    private readonly List<byte[][]> _commands = [];
    private readonly List<byte[]> _records = [];
    private readonly byte[] _watches;
    private long _bytes;

    /// <param name="view">Opened before the users are read, so that the transaction fails if they change meanwhile.</param>
    /// <param name="lists">Of the voters that have answered.</param>
    public LinePlan(KeyspaceView view, ClusterState state, IEnumerable<LineList> lists, int voters)
    {
        _state = state;
        _bytes = state.Users.Bytes;
        _watches = Watches(view);

        // Without any record, a difference may be a command from the time of an earlier release. But nobody has changed a default that was never set.
        var trustsUnknown = LineRecord.RevisionIn(view) != 0 || UserDirectory.RevisionOfDefault(view) == 0;
        var agreed = lists.SelectMany(static list => list.Lines).Where(static line => line.Text is not null)
            .GroupBy(static line => (line.Key, line.Record.Digest)).Where(votes => 2 * votes.Count() > voters);

        // Removals come first, because they make room.
        foreach (var votes in agreed.OrderBy(static votes => votes.Key.Digest != LineRecord.NoLine))
        {
            var record = LineRecord.Find(view, votes.Key.Key);
            var isEdited = votes.Any(static line => line.State == LineState.Edited);
            var unknown = trustsUnknown ? votes.Count(static line => line.State == LineState.Unknown) : 0;
            var applies = isEdited || 2 * unknown > voters;

            // The notes of an only voter are never behind the record, which may still lack the result of ACL SAVE.
            var isRecorded = record?.Digest == votes.Key.Digest && !(isEdited && voters == 1);
            if (!isRecorded && (applies || unknown == 0))
            {
                var ofLines = votes.Aggregate(Array.Empty<ulong>(), static (all, line) => Grants.Join(line.Record.Grants, all));
                var agreedLine = votes.First() with { Record = votes.First().Record with { Grants = ofLines } };
                Add(agreedLine, Grants.Join(ofLines, record?.Grants ?? []), applies);
            }
        }
    }

    /// <summary>The lines that the transaction applies or records.</summary>
    public List<AccessLine> Decided { get; } = [];

    /// <summary>The decided lines that change something.</summary>
    public List<AccessLine> Applied { get; } = [];

    /// <summary>Lines that wait, because the users would exceed <see cref="CommandLimits.UsersBytesMax"/>.</summary>
    public List<AccessLine> TooLong { get; } = [];

    /// <returns>Null: there is nothing to write.</returns>
    public byte[]? Encode() => _records.Count == 0 ? null : OwnTransaction.Encode([.. _commands, ["ACL.LINES"u8.ToArray(), .. _records]], _watches, watchedKeys: 2);

    private static byte[] Watches(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        using var watches = new RespWriter();
        TransactionHeader.WriteWatch(watches, KeyspaceView.SystemDatabase, UserDirectory.KeyOfRevision, view.VersionOf(UserDirectory.KeyOfRevision));
        TransactionHeader.WriteWatch(watches, KeyspaceView.SystemDatabase, LineRecord.KeyOfRevision, view.VersionOf(LineRecord.KeyOfRevision));
        return watches.Written.ToArray();
    }

    /// <summary>The user of a line, without what was revoked. If none of the line's passwords is left, the user keeps those that the edit does not remove.</summary>
    /// <param name="removed">The grants that the edit takes away, unless the line has them.</param>
    /// <returns>Null: a deleted user stays deleted.</returns>
    private static UserRights? Allowed(string name, UserRights wanted, UserRights? present, ulong[] grants, ulong[] removed)
    {
        var isRevoked = wanted.IsOn && present is not { IsOn: true } && grants.Contains(Grants.OfLogin(name));
        if (isRevoked && present is null)
        {
            return null;
        }

        // Any password is better than none, so an open user has no revoked ones.
        var passwords = wanted.Passwords.Where(hash => present?.AcceptsHash(hash) == true || !grants.Contains(Grants.OfPassword(name, hash))).ToList();
        var opens = wanted.IsOpen && present is { IsOn: true, HasNoPassword: false };
        List<string> rules = [.. wanted.Rules, isRevoked ? "off" : ""];
        if (opens || passwords.Count < wanted.Passwords.Count)
        {
            if (passwords.Count == 0 && present is not null)
            {
                passwords.AddRange(present.Passwords.Where(hash => opens || !removed.Contains(Grants.OfPassword(name, hash))));
            }

            rules.Add("resetpass");
            rules.AddRange(passwords.Select(static hash => "#" + hash));
        }

        return UserRights.From(rules);
    }

    private void Add(AccessLine line, ulong[] grants, bool applies)
    {
        var present = line.UserName is { } name ? _state.Users.Find(name) : null;
        grants = Grants.Join(grants, present is null ? [] : Grants.Of(present.Name, present.Rights));
        if (applies && !line.HoldsIn(_state) && !TryApply(line, present?.Rights, grants))
        {
            TooLong.Add(line);
            return;
        }

        Decided.Add(line);
        _records.Add(Encoding.Latin1.GetBytes(line.Key));
        _records.Add((line.Record with { Grants = Grants.Join(grants, line.OwnGrants) }).Encode());
    }

    /// <returns>False: the users have no room for it.</returns>
    private bool TryApply(AccessLine line, UserRights? present, ulong[] grants)
    {
        if (line.UserName is not { } name)
        {
            Run(line, OwnTransaction.Words("CONFIG", "SET", CommandRenames.Name, line.Text!));
            return true;
        }

        var bytesBefore = present is null ? 0 : new ListedUser(name, present).Bytes;
        if (line.Text is "")
        {
            _bytes -= bytesBefore;
            Run(line, OwnTransaction.Words("ACL", "DELUSER", name));
            return true;
        }

        var wanted = line.Password is { } hash ? UserRights.From([.. present!.Rules, "resetpass", "#" + hash]) : line.Rights;

        // An edit removes the passwords of earlier lines. But a rollback of --requirepass would then lock out all clients, and the tools that could mend it.
        var removed = line.Password is null ? line.Record.Grants : [];
        if (Allowed(name, wanted, present, grants, removed) is not { } rights || rights.Canonical == present?.Canonical)
        {
            return true;
        }

        // The command adds the flag sanitize-payload, and the user default has no bytes until it is first set.
        var user = new ListedUser(name, UserRights.From(["reset", .. rights.Rules]));
        var bytes = _bytes + user.Bytes - (name == User.DefaultName ? 0 : bytesBefore);
        if (bytes > CommandLimits.UsersBytesMax || user.Record.Length > CommandLimits.UserBytesMax)
        {
            return false;
        }

        _bytes = bytes;
        Run(line, line.Password is null ? user.Command : OwnTransaction.Words("CONFIG", "SET", "requirepass", line.Text!));
        return true;
    }

    private void Run(AccessLine line, byte[][] command)
    {
        Applied.Add(line);
        _commands.Add(command);
    }
}
