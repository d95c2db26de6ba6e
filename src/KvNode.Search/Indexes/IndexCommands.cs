using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Search.Records;

namespace KvNode.Search.Indexes;

/// <summary>The commands that change indexes and aliases. Each answers when its backfill or deletion has ended. The leader ends these without the client too.</summary>
/// <remarks>They do not have the flag of a write, so a cluster that follows a Redis can have its indexes ready before it takes over.</remarks>
internal static class IndexCommands
{
    public static CommandSpec[] Table { get; } =
    [
        Row("FT.CREATE", -5, "name [ON <HASH | JSON>] [PREFIX count prefix [prefix ...]] [option [option ...]] <SCHEMA> field kind [word [word ...]]",
            "Creates a search index, and answers when it has all documents."),
        Row("FT.ALTER", -6, "name [SKIPINITIALSCAN] <SCHEMA> <ADD> field kind [word [word ...]]", "Adds fields to an index."),
        Row("FT.DROPINDEX", -2, "name [DD]", "Removes an index, and with DD its documents.", AclCategories.Dangerous),
        Row("FT.DROP", -2, "name [KEEPDOCS]", "Removes an index, and without KEEPDOCS its documents.", AclCategories.Dangerous),
        Row("FT.ALIASADD", 3, "alias name", "Gives an index a further name."),
        Row("FT.ALIASUPDATE", 3, "alias name", "Gives an index a further name, which another one may have had."),
        Row("FT.ALIASDEL", 2, "alias", "Removes a further name of an index."),
    ];

    /// <summary>The command drops an index in one step. Deleting its documents takes further steps, which a leader on its disk reserve refuses.</summary>
    public static bool DropsOnlyIndex(CommandArgs args) =>
        System.Text.Encoding.ASCII.GetString(args[0]) is ("FT.DROP" or "FT.DROPINDEX") and var verb && !DeletesDocuments(verb, args);

    private static AsyncCommand Row(string name, int arity, string syntax, string summary, AclCategories acl = AclCategories.None) =>
        new(name, arity, KeySpec.None, CommandFlags.NoScript, SearchFeature.Group, summary, cx => RunAsync(cx, name))
        {
            Syntax = syntax,
            Complexity = arity < 0 ? "O(N) where N is the number of documents that are indexed or deleted." : "O(1)",
            Level = Since.Search,
            Routing = new() { Crossing = Crossing.Anchor },
            Acl = AclCategories.Search | AclCategories.Write | acl,
            Reach = new() { DryRun = (in cx, user, args) => DryRun(cx, user, [name.ToBytes(), .. args.CopyFrom(1)]) },

            // It runs after the transaction's writes, and would delete those that the client has put behind it.
            MayQueue = (args, _, _, reply) => !DeletesDocuments(name, args) || reply.Refuse("ERR an index cannot be dropped with its documents inside a transaction"u8),
        };

    private static bool DeletesDocuments(string verb, CommandArgs args) => verb switch
    {
        "FT.DROP" => !args.HasWord(from: 2, "KEEPDOCS"u8),
        "FT.DROPINDEX" => args.HasWord(from: 2, "DD"u8),
        _ => false,
    };

    /// <summary>A command that is wrong in another way gets that error before its rights are checked.</summary>
    private static string? DryRun(in ReadContext cx, Caller user, byte[][] words)
    {
        using var selected = new SelectedDatabase(cx.Db, 0);
        var rights = new IndexRights(cx.State, user.Name, Writes: true);
        try
        {
            return new IndexChange(words, cx.Db, cx.State, ClusterLevel.OfThisProgram).Subjects
                .Select(schema => rights.FindReason(CommandReader.Parse(CommandArgs.Encode(words)), schema))
                .FirstOrDefault(static reason => reason is not null);
        }
        catch (SearchException)
        {
            return null;
        }
    }

    private static async ValueTask RunAsync(AsyncContext cx, string verb)
    {
        if (!await cx.CatchUpAsync())
        {
            return;
        }

        var name = cx.Args[1].ToText();
        var creates = verb == "FT.CREATE";
        try
        {
            // A client that hears "Index already exists" queries it next.
            if (creates)
            {
                await WaitAsync(cx, name);
            }

            var reply = await cx.RunAsync(Check(cx, [verb.ToBytes(), .. cx.Args[1..]], grows: creates || verb == "FT.ALTER", ref name));
            if (creates || reply is [(byte)'+', ..])
            {
                await WaitAsync(cx, name);
            }

            cx.Reply.Raw(reply);
        }
        catch (SearchException e)
        {
            e.WriteTo(cx.Reply);
        }
    }

    /// <param name="name">Gets the index's own name in place of an alias.</param>
    /// <returns>The command for the log.</returns>
    private static byte[][] Check(AsyncContext cx, byte[][] words, bool grows, ref string name)
    {
        using var view = cx.Node.OpenView();
        view.Database = cx.Client.Database;
        var change = new IndexChange(words, view, cx.Node.State, cx.Node.Level);
        var rights = new IndexRights(cx.Node.State, cx.Client.User, Writes: true);
        foreach (var schema in change.Subjects)
        {
            rights.Require(CommandReader.Parse(CommandArgs.Encode(words)), schema, cx.Client, cx.IsWithinTransaction);
            name = schema.Name;
        }

        if (grows && cx.Node.IsFull)
        {
            throw new SearchException(RespError.OutOfMemory.ToText());
        }

        return [IndexChange.LoggedName.ToBytes(), change.Prefixes, .. words];
    }

    /// <summary>Waits while an index is being built or dropped.</summary>
    private static async ValueTask WaitAsync(AsyncContext cx, string name)
    {
        while (IsBusy())
        {
            await Task.Delay(CommandLimits.FollowPollMilliseconds, cx.Gone);
        }

        bool IsBusy()
        {
            using var view = cx.Node.OpenView();
            return !IndexCatalog.DefinitionOf(view, name).IsEmpty
                && (IndexCatalog.TimesOf(name).NextOfWalk(view) is not null || new IndexItems(view, name).State is { IsDropping: true });
        }
    }
}
