using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>ACL LOAD and ACL SAVE. The node of the client reads the file, and one log entry changes all users.</summary>
internal static class AclFileCommands
{
    private const string NoChange = " WARNING: ACL errors detected, no change to the previously active ACL rules was performed";
    private const int UsersAt = 2;

    public static CommandSpec[] OfNodes { get; } =
    [
        new WriteCommand("ACL.REPLACE", -4, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Replaces all users, if the caller may still run ACL LOAD.", Replace)
        {
            Syntax = "caller username rules [username rules ...]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true },
            Level = Since.CheckedAclChanges,
            IsSecret = static (_, at) => at > 1,
        },
    ];

    public static async ValueTask LoadAsync(AsyncContext cx)
    {
        if (PathOf(cx.Node) is not { Length: > 0 } path)
        {
            RespError.Because(cx.Reply, "this node was started without --acl-file. ACL SETUSER changes users, and the cluster keeps them");
            return;
        }

        try
        {
            // The thread that serves all clients must not wait for a disk.
            await LoadAsync(cx, path, await Task.Run(() => AclFile.Read(path, ClusterSettings.Of(cx.Node.Store).GrantsAllChannels)));
        }
        catch (TextFileException e)
        {
            Refuse(cx.Reply, e.Message + NoChange);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Refuse(cx.Reply, $"Error loading ACLs, opening file '{path}': {e.Message}");
        }
    }

    /// <summary>The cluster keeps its users by itself. But the next ACL LOAD would undo each change that the file lacks.</summary>
    public static async ValueTask SaveAsync(AsyncContext cx)
    {
        if (PathOf(cx.Node) is not { Length: > 0 } path)
        {
            cx.Reply.Ok();
            return;
        }

        // A follower that sends reads to the leader saves the users that it has: cluster clients ask every node.
        if (await cx.RunAsync(BarrierCommand.Name) is [(byte)'-', ..] failure
            && !failure.AsSpan().StartsWith("-MOVED "u8) && !failure.AsSpan().StartsWith("-TRY "u8))
        {
            cx.Reply.Raw(failure);
            return;
        }

        var users = cx.Node.Users;
        try
        {
            await Task.Run(() => users.NoteFile(AclFile.Write(path, [.. users.All.Select(static user => new ListedUser(user.Name, user.Rights))], users.Warn)));
            cx.Reply.Ok();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or TextFileException)
        {
            Refuse(cx.Reply, $"There was an error trying to save the ACLs, but the cluster keeps its users: {e.Message}");
        }
    }

    private static async ValueTask LoadAsync(AsyncContext cx, string path, IReadOnlyList<ListedUser> listed)
    {
        if (listed.Count == 0)
        {
            throw new TextFileException($"{path}: the file names no user, so nobody would need a password.");
        }

        // As in Redis, a file without the user default gives that user all rights.
        var hasDefault = listed.Any(static user => user.Name == User.DefaultName);
        ListedUser[] users = hasDefault ? [.. listed] : [.. listed, new(User.DefaultName, UserRights.From(["reset", .. UserRights.OfDefault().Rules]))];
        if (users.Sum(static user => user.Bytes) > CommandLimits.UsersBytesMax)
        {
            throw new TextFileException($"{path}: {RuleProblem.TooLong}.");
        }

        if (await cx.Connection.WriteAsNodeAsync([ReplaceCommand(cx.Connection.User, users)]) is { } failure)
        {
            if (failure.AsSpan().StartsWith("-NOPERM "u8))
            {
                LogDenial(cx);
            }

            cx.Reply.Raw(failure);
            return;
        }

        await Task.Run(() => cx.Node.Users.NoteFile(listed));
        if (!hasDefault)
        {
            cx.Node.Users.Warn(NoDefault(path));
        }

        cx.Reply.Ok();
    }

    /// <summary>The warning about a file that leaves the node open.</summary>
    public static string NoDefault(string file) => $"'{file}' has no line for the user default, so clients need no password and have all rights";

    private static byte[][] ReplaceCommand(Caller caller, ListedUser[] users) =>
    [
        "ACL.REPLACE"u8.ToArray(), Encoding.Latin1.GetBytes(caller.Name),
        .. users.SelectMany(static user => (byte[][])[Encoding.Latin1.GetBytes(user.Name), user.Record]),
    ];

    private static void Replace(ref WriteContext cx)
    {
        if (!MayLoad(cx.State.Users.Find(cx.Db, cx.Args[1]) ?? User.Nobody, cx.Reply))
        {
            return;
        }

        var records = new List<(string Name, byte[] Record)>();
        for (var i = UsersAt; i + 1 < cx.Args.Count; i += 2)
        {
            records.Add((Encoding.Latin1.GetString(cx.Args[i]), cx.Args[i + 1].ToArray()));
        }

        cx.State.Users.Replace(cx.Db, records);
        cx.Reply.Ok();
    }

    /// <summary>The gate has asked too, but its node may not know yet that the caller has lost the right.</summary>
    private static bool MayLoad(User caller, RespWriter reply)
    {
        var args = CommandReader.Parse(CommandArgs.Encode(["ACL"u8.ToArray(), "LOAD"u8.ToArray()]));
        _ = CommandTable.Default.TryFindForClients(args, out var load);
        var mayLoad = caller.Rights.MayRun(load!, args);
        if (!mayLoad)
        {
            Refusals.Write(reply, Denial.Command, load!, caller.Name);
        }

        return mayLoad;
    }

    private static void LogDenial(AsyncContext cx) => cx.Node.Users.Refusals.Add(Denial.Command, cx.IsWithinTransaction, "acl|load", cx.Client.User, cx.Client);

    private static string? PathOf(IFeatureHost node) => node.Setting("aclfile");

    private static void Refuse(RespWriter reply, string reason) => reply.Error(Encoding.UTF8.GetBytes("ERR " + reason.ReplaceLineEndings(" ")));
}
