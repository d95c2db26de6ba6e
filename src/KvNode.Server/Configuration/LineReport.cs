using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;

namespace KvNode.Server.Configuration;

/// <summary>Tells the operator which lines of a node wait or have no effect, and what to do about them.</summary>
internal static class LineReport
{
    /// <param name="hasAclFile">The file may be empty, and then has no line.</param>
    public static void Write(ILogger log, LineList own, ClusterState state, bool hasAclFile)
    {
        var read = own.Lines.Where(static line => line.Text is not null).ToList();
        var differing = read.Where(line => !line.HoldsIn(state)).ToLookup(static line => line.State == LineState.Settled);
        if (differing[false].ToList() is [_, ..] waiting)
        {
            Log.LinesWait(log, AccessLine.NamesOf(waiting));
        }

        if (differing[true].Where(static line => line.UserName is not null).ToList() is [_, ..] overtaken)
        {
            Log.UsersDiffer(log, AccessLine.NamesOf(overtaken));
            WarnOfLockedOut(log, overtaken, state);
        }

        var keys = read.Select(static line => line.Key).ToHashSet(StringComparer.Ordinal);
        var unlisted = state.Users.All.Where(static user => user.Name != User.DefaultName).Select(static user => LineRecord.KeyOf(user.Name))
            .Where(key => !keys.Contains(key)).Select(static key => AccessLine.Of(key, LineSource.AclFile, "")).ToList();
        if (unlisted.Count > 0 && hasAclFile)
        {
            Log.UserWarning(log, $"the cluster has users that --acl-file lacks: {AccessLine.NamesOf(unlisted)}. ACL LOAD or ACL DELUSER deletes them, and ACL SAVE writes them");
        }

        if (state.Renames is not null && !keys.Contains(LineRecord.RenamesKey))
        {
            Log.SettingWarning(log, $"The cluster keeps its renamed commands, although this node has no {CommandRenames.Name}. "
                + $"To give all commands their names back, restart most voters with --{CommandRenames.Name} PING PING");
        }
    }

    private static void WarnOfLockedOut(ILogger log, List<AccessLine> lines, ClusterState state)
    {
        var lockedOut = lines.FindAll(line => state.Users.Find(line.UserName!)?.Rights is { IsOn: true, HasNoPassword: false, Passwords.Count: 0 });
        if (lockedOut.Count > 0)
        {
            Log.UserWarning(log, $"these users have no password left, and cannot log in: {AccessLine.NamesOf(lockedOut)}. "
                + "A line brings back no earlier password: send ACL LOAD as another user, or restart with a password that the user has never had");
        }
    }
}
