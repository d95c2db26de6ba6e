using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Search.Schemas;

namespace KvNode.Search.Indexes;

/// <summary>A query shows keys that it does not name. So one selector of the user must have the command, database 0, and all keys of each prefix of the index.</summary>
/// <param name="Writes">The command changes the index, so it needs the right to write these keys.</param>
internal readonly record struct IndexRights(ClusterState State, string User, bool Writes)
{
    private string Reason => $"User {User} has no permissions to {(Writes ? "write" : "read")} all keys of the index";

    /// <summary>Adds a denial to ACL LOG. Its object is the index, unless the user lacks the command itself.</summary>
    /// <param name="client">Null: no client of this node has sent the command.</param>
    /// <exception cref="SearchException">The user lacks the rights.</exception>
    public void Require(CommandArgs args, Schema schema, ClientInfo? client, bool isWithinTransaction)
    {
        var denial = Check(args, schema, out var command);
        if (denial == Denial.None)
        {
            return;
        }

        if (client is not null)
        {
            State.Users.Refusals.Add(denial, isWithinTransaction, denial == Denial.Command ? command.DisplayName : schema.Name, User, client);
        }

        throw new SearchException($"NOPERM {Reason}");
    }

    /// <summary>The answer of ACL DRYRUN.</summary>
    /// <returns>Null: the user has the rights.</returns>
    public string? FindReason(CommandArgs args, Schema schema) => Check(args, schema, out _) == Denial.None ? null : Reason;

    private Denial Check(CommandArgs args, Schema schema, out CommandSpec command)
    {
        var isKnown = State.Table.TryFindRow(args, out var row);
        Invariant.Check(isKnown, "a command of search has a row");
        command = row!;
        var writes = Writes;
        var denial = Denial.Command;
        foreach (var selector in State.Users.Find(User.ToBytes())?.Rights.Selectors ?? [])
        {
            if (!selector.IsUnrestricted && !selector.Commands.Contains(command, args))
            {
                continue;
            }

            if (selector.Databases.Contains(0) && Array.TrueForAll(schema.Prefixes, prefix => selector.HasPrefix(prefix, writes)))
            {
                return Denial.None;
            }

            denial = Denial.Key;
        }

        return denial;
    }
}
