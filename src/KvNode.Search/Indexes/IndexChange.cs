using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Search.Records;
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
    private readonly int _level;
    private readonly WriteHandler _apply;

    /// <param name="words">The client's command, with its row's name.</param>
    /// <param name="level">The cluster level whose options are known.</param>
    /// <exception cref="SearchException">It is refused.</exception>
    public IndexChange(byte[][] words, KeyspaceView view, ClusterState state, int level)
    {
        _view = view;
        _search = state.Feature<SearchFeature>();
        _args = new SearchArgs(words, 1);
        _level = level;
        var name = _args.Next();
        _apply = words[0].ToText() switch
        {
            "FT.CREATE" => Create(name, [words[0], words[1], .. _args.Rest()]),
            "FT.ALTER" => Alter(Find(name, UnknownIndex)),
            "FT.DROPINDEX" => Drop(Find(name, UnknownIndex), _args.Take("DD"), state),
            "FT.DROP" => Drop(Find(name, UnknownIndex), !_args.Take("KEEPDOCS"), state),
            "FT.ALIASDEL" => DeleteAlias(name),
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
            Level = Since.Search,
            SpaceOfCall = static args => IndexCommands.DropsOnlyIndex(args.From(2)) ? SpaceUse.Frees : SpaceUse.Adds,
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
            var change = new IndexChange(cx.Args.CopyFrom(2), cx.Db, cx.State, cx.State.EntryLevel);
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

    private static void CheckFilter(Schema schema)
    {
        if (schema.Filter is null)
        {
            return;
        }

        try
        {
            _ = new DocumentFilter(schema);
        }
        catch (SearchException e)
        {
            throw new SearchException($"Invalid expression of FILTER: {e.Message}");
        }
    }

    private Schema Find(string name, string error)
    {
        Subjects.Add(_search.Find(_view, name) ?? throw new SearchException(error));
        return Subjects[^1];
    }

    private WriteHandler Create(string name, byte[][] words)
    {
        if (_view.Database != 0)
        {
            throw new SearchException("Cannot create index on db != 0");
        }

        var table = SlotTable.In(_view);
        if (table?.Serves(ClusterSlots.Anchor) == false)
        {
            throw new SearchException("ERR FT.CREATE is not allowed in a shard, because a query would see only a part of the keys");
        }

        if (_search.Find(_view, name) is not null)
        {
            throw new SearchException("Index already exists");
        }

        if (!IndexCatalog.DefinitionOf(_view, name).IsEmpty)
        {
            throw new SearchException("TRYAGAIN the index is being dropped");
        }

        if (IndexCatalog.Names(_view).Count == SearchLimits.IndexesMax)
        {
            throw new SearchException($"ERR there cannot be more than {SearchLimits.IndexesMax} indexes");
        }

        var schema = new Schema(words, _level);
        if (_level >= Since.SearchOptions && !schema.NamesLanguage)
        {
            schema = WithDefaultLanguage(schema);
        }

        if (table is not null && SearchFeature.MayHaveSpreadKeys(schema, table.Rule))
        {
            throw new SearchException("ERR an index cannot have keys of spread-keys, because a query would see only a part of them: give it a PREFIX outside them");
        }

        CheckFilter(schema);
        Subjects.Add(schema);
        return Define(schema, schema.SkipsBackfill);
    }

    /// <summary>The language becomes a part of the stored words, so a later change of the setting leaves the index as it is.</summary>
    private Schema WithDefaultLanguage(Schema schema)
    {
        var language = ClusterSettings.In(_view).SearchLanguage;
        return language == Language.English.Name ? schema : new Schema([.. schema.Words[..2], "LANGUAGE".ToBytes(), language.ToBytes(), .. schema.Words[2..]], _level);
    }

    private WriteHandler Alter(Schema schema)
    {
        var skipsKeys = _args.Take("SKIPINITIALSCAN");
        if (!_args.Take("SCHEMA") || !_args.Take("ADD"))
        {
            throw new SearchException("ALTER must be followed by SCHEMA ADD");
        }

        var added = _args.Rest();
        var altered = new Schema([.. schema.Words, .. added], _level);

        // A field with the name of an option would change the one before it.
        var first = altered.Fields.ElementAtOrDefault(schema.Fields.Length);
        if (first is null || !first.Source.SequenceEqual(added[0]))
        {
            throw new SearchException("No fields provided");
        }

        return Define(altered, skipsKeys);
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
        if (!deletesKeys)
        {
            return (ref cx) =>
            {
                IndexCatalog.Remove(cx.Db, schema.Name);
                _search.RecentDrops.Add(schema.Name);
                _search.Load(cx.Db);
            };
        }

        if (state.IsReadOnly)
        {
            throw new SearchException(RespError.ReadOnlyReplica.ToText());
        }

        if (IndexCatalog.TimesOf(schema.Name).NextOfWalk(_view) is not null)
        {
            throw SearchException.NotReady();
        }

        return (ref cx) => _search[schema.Name].BeginDrop(cx);
    }

    /// <summary>The index that has the alias now becomes a subject.</summary>
    /// <returns>Its name. Null: there is no such alias.</returns>
    private string? FindTarget(string alias)
    {
        var target = IndexCatalog.TargetOf(_view, alias);
        if (target is not null && _search.Find(_view, target) is { } schema)
        {
            Subjects.Add(schema);
        }

        return target;
    }

    private WriteHandler DeleteAlias(string alias)
    {
        if (FindTarget(alias) is null)
        {
            throw new SearchException("Alias does not exist");
        }

        return (ref cx) => cx.Db.Remove(IndexCatalog.KeyOf(IndexCatalog.AliasLetter, alias));
    }

    private WriteHandler SetAlias(string alias, string target, bool mayExist)
    {
        const string NoTarget = "Unknown index name (or name is an alias itself)";
        var before = FindTarget(alias);
        if (Find(target, NoTarget).Name != target)
        {
            throw new SearchException(NoTarget);
        }

        if (!IndexCatalog.DefinitionOf(_view, alias).IsEmpty)
        {
            throw new SearchException("Alias conflicts with an existing index name");
        }

        if (before is not null && before != target && !mayExist)
        {
            throw new SearchException("Alias already exists");
        }

        if (before is null && (alias.Length > SearchLimits.NameBytesMax || SystemDatabase.ReadAll(_view, [IndexCatalog.AliasLetter]).Count == SearchLimits.AliasesMax))
        {
            throw new SearchException($"ERR there can be {SearchLimits.AliasesMax} aliases of at most {SearchLimits.NameBytesMax} bytes");
        }

        return (ref cx) => cx.Db.SetString(IndexCatalog.KeyOf(IndexCatalog.AliasLetter, alias), target.ToBytes());
    }
}
