using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Indexes;

/// <summary>A command that changes indexes or aliases, checked against one view. The client's node does that to spare the log, and each node does it
/// again before it applies the command.</summary>
internal sealed class IndexChange
{
    public const string LoggedName = "SEARCH.CHANGE";

    private const string UnknownIndex = "Unknown Index name";

    private readonly KeyspaceView _view;
    private readonly SearchFeature _search;
    private readonly SearchArgs _args;
    private readonly WriteHandler _apply;

    /// <param name="words">The client's command, with its row's name.</param>
    /// <exception cref="SearchException">It is refused.</exception>
    public IndexChange(byte[][] words, KeyspaceView view, ClusterState state)
    {
        (_view, _search, _args) = (view, state.Feature<SearchFeature>(), new SearchArgs(words, 1));
        var name = _args.Next();
        _apply = words[0].ToText() switch
        {
            "FT.CREATE" => Create(name, [words[0], words[1], .. _args.Rest()]),
            "FT.ALTER" => Alter(Find(name, UnknownIndex)),
            "FT.DROPINDEX" => Drop(Find(name, UnknownIndex), _args.Take("DD"), state),
            "FT.DROP" => Drop(Find(name, UnknownIndex), !_args.Take("KEEPDOCS"), state),
            "FT.ALIASDEL" => SetAlias(name, target: null, mayExist: true),
            var verb => SetAlias(name, _args.Next(), mayExist: verb == "FT.ALIASUPDATE"),
        };

        // redis-py 4 sends an empty word in place of an option.
        if (_args.HasMore && (_args.Option().Length > 0 || _args.HasMore))
        {
            throw _args.Unknown();
        }
    }

    public static CommandSpec[] OfNodes { get; } =
    [
        new WriteCommand(LoggedName, -4, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Runs a command that changes search indexes, if they have the prefixes for which its user has the rights.", Apply)
        {
            Syntax = "prefixes command argument [argument ...]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true },
            Level = ClusterLevel.Third,
        },
    ];

    /// <summary>The indexes that it concerns.</summary>
    public List<Schema> Subjects { get; } = [];

    /// <summary>All their prefixes, as one word.</summary>
    public byte[] Prefixes => CommandArgs.Encode([.. Subjects.SelectMany(static schema => schema.Prefixes)]);

    private static void Apply(ref WriteContext cx)
    {
        try
        {
            var change = new IndexChange(cx.Args.CopyFrom(2), cx.Db, cx.State);
            if (!cx.Args[1].SequenceEqual(change.Prefixes))
            {
                throw new SearchException("TRYAGAIN another client has just replaced the index");
            }

            using var system = new SystemDatabase(cx.Db);
            change._apply(ref cx);
            cx.Reply.Ok();
        }
        catch (SearchException e)
        {
            e.WriteTo(cx.Reply);
        }
    }

    private Schema Find(string name, string error)
    {
        Subjects.Add(_search.Find(_view, name) ?? throw new SearchException(error));
        return Subjects[^1];
    }

    private WriteHandler Create(string name, byte[][] words)
    {
        Subjects.Add(_view.Database != 0 ? throw new SearchException("Cannot create index on db != 0")
            : SlotTable.In(_view) is not null ? throw new SearchException("ERR FT.CREATE is not allowed in a shard, because a query would see only a part of the keys")
            : _search.Find(_view, name) is not null ? throw new SearchException("Index already exists")
            : !IndexCatalog.DefinitionOf(_view, name).IsEmpty ? throw new SearchException("TRYAGAIN the index is being dropped")
            : IndexCatalog.Names(_view).Count == SearchLimits.IndexesMax ? throw new SearchException($"ERR there cannot be more than {SearchLimits.IndexesMax} indexes")
            : new Schema(words));
        return Define(Subjects[0], Subjects[0].SkipsBackfill);
    }

    private WriteHandler Alter(Schema schema)
    {
        var skipsKeys = _args.Take("SKIPINITIALSCAN");
        var added = _args.Take("SCHEMA") && _args.Take("ADD") ? _args.Rest() : throw new SearchException("ALTER must be followed by SCHEMA ADD");
        var altered = new Schema([.. schema.Words, .. added]);

        // A field with the name of an option would change the one before it.
        return added.Length > 0 && altered.Fields.ElementAtOrDefault(schema.Fields.Length)?.Source.SequenceEqual(added[0]) == true
            ? Define(altered, skipsKeys) : throw new SearchException("No fields provided");
    }

    private WriteHandler Define(Schema schema, bool skipsKeys) => (ref cx) =>
    {
        cx.Db.SetString(IndexCatalog.KeyOf(IndexCatalog.DefinitionLetter, schema.Name), schema.Definition);
        _search.Load(cx.Db);
        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
        _search[schema.Name].Begin(cx.Db, skipsKeys);
    };

    private WriteHandler Drop(Schema schema, bool deletesKeys, ClusterState state)
    {
        if (deletesKeys)
        {
            return state.IsReadOnly ? throw new SearchException(RespError.ReadOnlyReplica.ToText())
                : IndexCatalog.TimesOf(schema.Name).NextOfWalk(_view) is not null ? throw new SearchException(SearchException.BeingBuilt)
                : (ref cx) => _search[schema.Name].BeginDrop(cx);
        }

        return (ref cx) =>
        {
            IndexCatalog.Remove(cx.Db, schema.Name);
            _search.Load(cx.Db);
        };
    }

    /// <param name="target">Null: the alias goes.</param>
    private WriteHandler SetAlias(string alias, string? target, bool mayExist)
    {
        const string NoTarget = "Unknown index name (or name is an alias itself)";
        var (key, before) = (IndexCatalog.KeyOf(IndexCatalog.AliasLetter, alias), IndexCatalog.TargetOf(_view, alias));
        Subjects.AddRange(before is not null && _search.Find(_view, before) is { } earlier ? [earlier] : []);
        var problem = target is null ? (before is null ? "Alias does not exist" : null)
            : Find(target, NoTarget).Name != target ? NoTarget
            : !IndexCatalog.DefinitionOf(_view, alias).IsEmpty ? "Alias conflicts with an existing index name"
            : before is not null ? (mayExist || before == target ? null : "Alias already exists")
            : alias.Length > SearchLimits.NameBytesMax || SystemDatabase.ReadAll(_view, [IndexCatalog.AliasLetter]).Count == SearchLimits.AliasesMax
                ? $"ERR there can be {SearchLimits.AliasesMax} aliases of at most {SearchLimits.NameBytesMax} bytes" : null;
        return problem is not null ? throw new SearchException(problem) : target is null ? (ref cx) => cx.Db.Remove(key) : (ref cx) => cx.Db.SetString(key, target.ToBytes());
    }
}
