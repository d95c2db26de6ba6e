using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Search.Aggregates;
using KvNode.Search.Queries;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Indexes;

/// <summary>The commands that read indexes. No script may call them: distances and scores differ between processors in their last bits.</summary>
internal static class QueryCommands
{
    private delegate void IndexRead(ref ReadContext cx, IndexView index, SearchArgs args);

    public static CommandSpec[] Table { get; } =
    [
        Row("FT.SEARCH", -3, "name query [NOCONTENT] [VERBATIM] [WITHSCORES] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] [LIMIT offset count] "
            + "[PARAMS count name value [name value ...]] [TIMEOUT milliseconds] [DIALECT dialect]", "Returns the documents that match a query.",
            static (ref cx, index, args) => new SearchRequest(new Query(Built(index), args.Bytes())).Answer(args, cx.Reply)),
        Row("FT.AGGREGATE", -3, "name query [step [step ...]] [WITHCURSOR [COUNT rows] [MAXIDLE milliseconds]]", "Groups, sorts and transforms the matches of a query.", Aggregate),
        Row("FT.TAGVALS", 3, "name field", "Returns the distinct tags of a field.", ListTags),
        Row("FT.INFO", 2, "name", "Returns the definition and the counters of an index.", static (ref cx, index, _) => IndexReport.WriteInfo(cx.Reply, index)),
        new ReadCommand("FT._LIST", 1, KeySpec.None, CommandFlags.NoScript, SearchFeature.Group, "Returns the names of all indexes.", List) { Level = ClusterLevel.Third },
        new LocalCommand("FT.CURSOR", -4, CommandFlags.NoScript | CommandFlags.Slow, SearchFeature.Group, "Returns the next rows of an FT.AGGREGATE, or drops them.", UseCursor)
        {
            Syntax = "<READ | DEL> name cursor [COUNT rows]",
            Complexity = "O(N) where N is the number of rows returned.",
            Level = ClusterLevel.Third,
            Acl = AclCategories.Search | AclCategories.Read,
            Routing = new() { IsRepeatable = true },
        },
    ];

    private static ReadCommand Row(string name, int arity, string syntax, string summary, IndexRead run) =>
        new(name, arity, KeySpec.None, CommandFlags.NoScript, SearchFeature.Group, summary, (ref ReadContext cx) => Read(ref cx, run))
        {
            Syntax = syntax,
            Complexity = arity == 2 ? "O(1)" : "O(N) where N is the number of matches.",
            Level = ClusterLevel.Third,
            Routing = new() { NeverRidesInBatch = true },
        };

    private static string UserOf(RespWriter reply) => ClientInfo.Behind(reply)?.User ?? User.DefaultName;

    private static IndexView Built(IndexView index) => index.State.ReadyFields > 0 ? index : throw new SearchException(SearchException.BeingBuilt);

    private static void Read(ref ReadContext cx, IndexRead run)
    {
        using var selected = new SelectedDatabase(cx.Db, 0);
        var (search, name, replyAt) = (cx.State.Feature<SearchFeature>(), cx.Args[1].ToText(), cx.Reply.Length);
        try
        {
            // Clients compare both texts. Only FT.INFO has a single argument.
            var schema = search.Find(cx.Db, name) ?? throw new SearchException(cx.Args.Count == 2 ? "Unknown index name" : $"{SearchException.Show(name)}: no such index");
            search.CheckRights(UserOf(cx.Reply), cx.Args, schema, writes: false);
            var budget = new QueryBudget(cx.Db, cx.State.OwnMemory);
            run(ref cx, new IndexView(cx.Db, schema, budget), new SearchArgs(cx.Args.CopyFrom(0), 2));
        }
        catch (SearchException e)
        {
            cx.Reply.Truncate(replyAt);
            e.WriteTo(cx.Reply);
        }
    }

    private static void List(ref ReadContext cx)
    {
        var (search, view) = (cx.State.Feature<SearchFeature>(), cx.Db);
        cx.Reply.Bulks([.. IndexCatalog.Names(view).Where(name => search.Find(view, name) is not null).Select(ByteStrings.ToBytes)], isSet: true);
    }

    private static void Aggregate(ref ReadContext cx, IndexView index, SearchArgs args)
    {
        var request = new AggregateRequest(new Query(Built(index), args.Bytes()));
        var rows = request.Run(args);
        if (request.CursorRows > 0)
        {
            cx.State.Feature<SearchFeature>().Cursors.Open(cx.Reply, UserOf(cx.Reply), index, request, rows);
            return;
        }

        var result = new List<List<(string Name, Value Value)>>();
        foreach (var row in rows)
        {
            index.Budget.Hold(2 * row.Bytes);
            result.Add(row.Fields);
        }

        Cursors.WriteRows(cx.Reply, request.Total, result);
    }

    private static void ListTags(ref ReadContext cx, IndexView index, SearchArgs args)
    {
        var field = Built(index).Find(args.Next()) ?? throw new SearchException("No such field");
        var (tags, documents, tagAt) = (new List<byte[]>(), new Matches(index, new Everything()), Items.Of(Items.Tag, field).Length);
        foreach (var posting in PostingRange.OfTag(field.Kind == FieldKind.Tag ? field : throw new SearchException("Not a tag field"), new TermPattern([]))
            .Walk(index, long.MaxValue))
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

    private static void UseCursor(ref LocalContext cx)
    {
        var (search, user, args) = (cx.Node.State.Feature<SearchFeature>(), UserOf(cx.Reply), new SearchArgs(cx.Args.CopyFrom(0), 1));
        try
        {
            var reads = args.Option() switch { "READ" => true, "DEL" => false, _ => throw args.Unknown() };
            var (_, id, count) = (args.Next(), args.Integer(0, long.MaxValue), reads && args.Take("COUNT") ? (int?)args.Integer(1, int.MaxValue) : null);
            if (args.HasMore)
            {
                throw args.Bad("Too many arguments");
            }

            if (reads)
            {
                var query = CommandArgs.Encode("FT.AGGREGATE"u8.ToArray(), cx.Args[2].ToArray());
                search.Cursors.Read(cx.Reply, user, id, count, schema => search.CheckRights(user, CommandReader.Parse(query), schema, writes: false));
            }
            else
            {
                cx.Reply.SimpleString(search.Cursors.TryDelete(user, id) ? "OK"u8 : throw new SearchException("Cursor does not exist"));
            }
        }
        catch (SearchException e)
        {
            e.WriteTo(cx.Reply);
        }
    }
}
