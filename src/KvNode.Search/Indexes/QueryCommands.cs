using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Search.Aggregates;
using KvNode.Search.Hybrid;
using KvNode.Search.Queries;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Indexes;

/// <summary>The commands that read indexes. No script may call them: distances and scores differ between CPUs in their last bits.</summary>
internal static class QueryCommands
{
    private delegate void IndexRead(ref ReadContext cx, IndexView index, SearchArgs args);

    public static CommandSpec[] Table { get; } =
    [
        Row("FT.SEARCH", -3, "name query [NOCONTENT] [VERBATIM] [WITHSCORES] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] [LIMIT offset count] "
            + "[PARAMS count name value [name value ...]] [TIMEOUT milliseconds] [DIALECT dialect]", "Returns the documents that match a query.",
            static (ref cx, index, args) => new SearchRequest(new Query(index, args.Bytes())).Answer(args, cx.Reply)),
        Row("FT.AGGREGATE", -3, "name query [step [step ...]] [WITHCURSOR [COUNT rows] [MAXIDLE milliseconds]]", "Groups, sorts and transforms the matches of a query.", Aggregate),
        Row("FT.HYBRID", -7, "name <SEARCH> query [SCORER scorer] <VSIM> field vector [option [option ...]] [COMBINE <RRF | LINEAR> count [word [word ...]]] "
            + "[step [step ...]] [PARAMS count name value [name value ...]] [TIMEOUT milliseconds]", "Ranks documents by both a text query and a vector.",
            static (ref cx, index, args) => new HybridRequest(index, args).Answer(cx.Reply), Since.SearchOptions),
        Row("FT.TAGVALS", 3, "name field", "Returns the distinct tags of a field.", ListTags),
        Row("FT.INFO", 2, "name", "Returns the definition and the counters of an index.", static (ref cx, index, _) => IndexReport.WriteInfo(cx.Reply, index)),
        new ReadCommand("FT._LIST", 1, KeySpec.None, CommandFlags.NoScript, SearchFeature.Group, "Returns the names of all indexes.", List)
        {
            Level = Since.Search,
            Reach = new() { HasFirstDatabase = true },
            Routing = new() { Crossing = Crossing.Anchor },
        },
        new LocalCommand("FT.CURSOR", -4, CommandFlags.NoScript | CommandFlags.Slow, SearchFeature.Group,
            "Returns the next rows of an FT.AGGREGATE, or drops them.", CursorCall.Run)
        {
            Syntax = "<READ | DEL> name cursor [COUNT rows]",
            Complexity = "O(N) where N is the number of rows returned.",
            Level = Since.Search,
            Acl = AclCategories.Search | AclCategories.Read,
            Reach = new() { DryRun = DryRunCursor },
            Relay = new(CursorCall.IsElsewhere, CursorCall.RelayAsync),

            // The rows are a copy, but the right to read them must be as new as that of a query.
            Routing = new() { IsRepeatable = true, CatchesUp = ReadsCursor, MustCatchUp = true, Crossing = Crossing.Anchor },
        },
    ];

    private static ReadCommand Row(string name, int arity, string syntax, string summary, IndexRead run, int level = Since.Search) =>
        new(name, arity, KeySpec.None, CommandFlags.NoScript, SearchFeature.Group, summary, (ref ReadContext cx) => Read(ref cx, run))
        {
            Syntax = syntax,
            Complexity = arity == 2 ? "O(1)" : "O(N) where N is the number of matches.",
            Level = level,
            Reach = new() { DryRun = DryRun },
            Routing = new() { Crossing = Crossing.Anchor },
            NeverRidesInBatch = true,
        };

    private static string UserOf(RespWriter reply) => ClientInfo.Behind(reply)?.User ?? User.DefaultName;

    private static bool ReadsCursor(CommandArgs args) => Ascii.EqualsIgnoreCase(args[1], "READ"u8);

    /// <summary>A cursor needs the rights of the query that has opened it.</summary>
    public static CommandArgs QueryOfCursor(ReadOnlySpan<byte> index) => CommandReader.Parse(CommandArgs.Encode("FT.AGGREGATE"u8.ToArray(), index.ToArray()));

    private static string? DryRunCursor(in ReadContext cx, Caller user, CommandArgs args) => ReadsCursor(args) ? DryRun(cx, user, QueryOfCursor(args[2])) : null;

    private static string? DryRun(in ReadContext cx, Caller user, CommandArgs args) =>
        cx.State.Feature<SearchFeature>().Find(cx.Db, args[1].ToText()) is { } schema
            ? new IndexRights(cx.State, user.Name, Writes: false).FindReason(args, schema)
            : null;

    private static void Read(ref ReadContext cx, IndexRead run)
    {
        using var selected = new SelectedDatabase(cx.Db, 0);
        var replyAt = cx.Reply.Length;
        IndexView? index = null;
        try
        {
            index = Open(cx);
            run(ref cx, index, new SearchArgs(cx.Args.CopyFrom(0), 2));
        }
        catch (SearchException e)
        {
            cx.Reply.Truncate(replyAt);
            if (index is not null && e.IsBeingBuilt)
            {
                PostponeIfPossible(cx, index.State.ReadyFields, index.Budget.TimeoutMs);
            }

            e.WriteTo(cx.Reply);
        }
    }

    private static IndexView Open(in ReadContext cx)
    {
        var search = cx.State.Feature<SearchFeature>();
        var name = cx.Args[1].ToText();
        if (search.Find(cx.Db, name) is not { } schema)
        {
            // Clients compare both texts. Only FT.INFO has a single argument.
            if (cx.Args.Count == 2)
            {
                throw new SearchException("Unknown index name");
            }

            if (search.RecentDrops.Contains(name))
            {
                PostponeIfPossible(cx, readyFields: -1, timeoutMs: long.MaxValue);
            }

            throw new SearchException($"{SearchException.Show(name)}: no such index");
        }

        var rights = new IndexRights(cx.State, UserOf(cx.Reply), Writes: false);
        rights.Require(cx.Args, schema, ClientInfo.Behind(cx.Reply), isWithinTransaction: cx.ScriptBudget is not null);
        return new IndexView(cx.Db, schema, new QueryBudget(cx.Db, cx.State.OwnMemory) { WaitedMs = cx.WaitedMs ?? 0 });
    }

    /// <summary>Returns only if the query cannot wait for the backfill: it is in a transaction, or its time is over.</summary>
    /// <param name="readyFields">So many are too few. -1: there is no index.</param>
    private static void PostponeIfPossible(in ReadContext cx, int readyFields, long timeoutMs)
    {
        if (cx.Db.IsPrompt)
        {
            throw new LongWalkException("a query waits for a backfill");
        }

        if (cx.WaitedMs is { } waitedMs && waitedMs < timeoutMs)
        {
            var search = cx.State.Feature<SearchFeature>();
            var name = cx.Args[1].ToText();
            throw new ReadNotReadyException(SearchException.BeingBuilt, view => IsWaitOver(search, view, name, readyFields), timeoutMs - waitedMs);
        }
    }

    /// <param name="name">It may have come to mean another index.</param>
    private static bool IsWaitOver(SearchFeature search, KeyspaceView view, string name, int readyFields)
    {
        if (search.Find(view, name) is not { } schema)
        {
            return !search.RecentDrops.Contains(name);
        }

        var ready = new IndexItems(view, schema.Name).State!.Value.ReadyFields;
        return ready > readyFields || ready == schema.Fields.Length;
    }

    private static void List(ref ReadContext cx)
    {
        var search = cx.State.Feature<SearchFeature>();
        var view = cx.Db;
        var rights = new IndexRights(cx.State, UserOf(cx.Reply), Writes: false);
        var names = new List<byte[]>();
        foreach (var name in IndexCatalog.Names(view))
        {
            if (search.Find(view, name) is { } schema && (!cx.State.Users.IsStrict || rights.FindReason(cx.Args, schema) is null))
            {
                names.Add(name.ToBytes());
            }
        }

        cx.Reply.Bulks([.. names], isSet: true);
    }

    private static void Aggregate(ref ReadContext cx, IndexView index, SearchArgs args)
    {
        var request = new AggregateRequest(new Query(index, args.Bytes()));
        var rows = request.Run(args);
        if (request.CursorRows > 0)
        {
            cx.State.Feature<SearchFeature>().Cursors.Open(cx.Reply, UserOf(cx.Reply), index, request, rows);
            return;
        }

        var result = Aggregates.Row.Collect(rows, index.Budget);
        Cursors.WriteRows(cx.Reply, request.Total, result);
    }

    private static void ListTags(ref ReadContext cx, IndexView index, SearchArgs args)
    {
        index.RequireBuilt();
        var field = index.Find(args.Next()) ?? throw new SearchException("No such field");
        if (field.Kind != FieldKind.Tag)
        {
            throw new SearchException("Not a tag field");
        }

        var tags = new List<byte[]>();
        var documents = new Matches(index, new Everything());
        var tagAt = Items.Of(Items.Tag, field).Length;
        foreach (var posting in PostingRange.OfTag(field, new TermPattern([])).Walk(index, long.MaxValue))
        {
            var tag = posting.Name[tagAt..^(1 + Items.NumberBytes)];
            if ((tags.Count == 0 || !tag.SequenceEqual(tags[^1])) && documents.Contains(Items.NumberOf(posting.Name)))
            {
                tags.Add(tag.ToArray());
                index.Budget.Hold(2 * new Value(tags[^1]).Bytes);
            }
        }

        cx.Reply.Bulks([.. tags.Select(Tokenizer.Show)], isSet: true);
    }
}
