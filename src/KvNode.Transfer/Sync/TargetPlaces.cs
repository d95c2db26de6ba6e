using System.Globalization;
using KvNode.Commands.Settings;
using KvNode.Protocol.Client;
using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Knows where a sync copies to, because it deletes keys only there. One thread.</summary>
/// <remarks>A target may serve other applications too, and no key says who wrote it. So the target is divided into places: each namespace, and the rest of
/// each database. A place belongs to the sync once the sync has copied a key into it. The rest of a database also belongs to it if <c>--database</c>
/// targets that database. The checkpoint lists the places, so a database that the source has emptied still belongs to the sync after a restart.</remarks>
internal sealed class TargetPlaces
{
    public const string WholeTargetAdvice = "--whole-target extends deletions to all keys of the target, also those of other applications";

    private readonly ISyncTarget _target;
    private readonly SyncOptions _options;
    private readonly HashSet<Place> _own = [];
    private Namespace[] _namespaces = [];
    private KeyGroups _groups = KeyGroups.None;

    /// <summary>Reads the places of earlier runs. The target must be open.</summary>
    public TargetPlaces(ISyncTarget target, SyncOptions options)
    {
        (_target, _options) = (target, options);
        var earlier = SyncCheckpoint.Read(target.Ask("GET", SyncKeys.OwnPrefix + options.Name).ToString())?.Places ?? "";
        foreach (var words in earlier.Split(',').Select(static text => text.Split('/')))
        {
            if (words is [var number, var name] && int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var database))
            {
                Add(new Place(database, name));
            }
        }

        foreach (var database in options.Rules.Databases.Values)
        {
            Add(new Place(database, Namespace.Other));
        }

        ReadNamespaces();
    }

    /// <summary>PERSISTED as <see cref="SyncCheckpoint.Places"/>: <c>database/namespace</c>, with commas between them.</summary>
    public string Text { get; private set; } = "";

    /// <summary>Why nobody can tell the sync's keys from those of others; null: the target shows its namespaces, or they do not matter.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>An operator may define a namespace at any time, so each deletion begins with this.</summary>
    /// <exception cref="IOException">The target is away.</exception>
    public void ReadNamespaces()
    {
        using var server = RespClient.Open(_target.Masters.First());
        var info = Ask("INFO", "namespaces");

        // A user without INFO can still tell KvNode from Redis by a command of its own.
        var mayHaveAny = info.IsError ? !server.Lacks("PDEL") : info.Field($"namespace_{Namespace.Other}") is not null;
        var settings = mayHaveAny ? Ask("CONFIG", "GET", Namespace.SettingPrefix + "*") : null;
        var found = (settings?.Items ?? []).Chunk(2).Select(static pair => Namespace.Parse($"{pair[0]}"[Namespace.SettingPrefix.Length..], $"{pair[1]}").Parsed).ToList();
        _namespaces = [.. found.OfType<Namespace>()];
        _groups = new KeyGroups(Array.ConvertAll(_namespaces, static space => space.Keys));
        var isUnknown = settings is { IsError: true } || _namespaces.Length < found.Count;
        Obstacle = isUnknown && !_options.Pair.IsWholeTarget
            ? $"the target's namespaces cannot be read, so a deletion could hit other applications; allow CONFIG GET to the target's user. Otherwise {WholeTargetAdvice}"
            : null;

        ServerReply Ask(params string[] words) =>
            server.Ask(words) is var reply && (!reply.IsError || reply.IsUnavailable) ? reply : throw new TargetBusyException($"the target: {reply}");
    }

    /// <summary>Records that the sync copies a key, as the source calls it, unless the rules leave it out.</summary>
    public void Add(int database, ReadOnlySpan<byte> key)
    {
        var rules = _options.Rules;
        if (rules.Keys.Has(key))
        {
            Add(PlaceOf(rules.Databases.GetValueOrDefault(database, database), rules.Keys.NameOf(key)));
        }
    }

    /// <summary>Records the places that the keys of two databases have after a swap.</summary>
    public void AddSwap(int first, int second)
    {
        (int From, int To)[] moves = [(first, second), (second, first)];
        foreach (var (from, to) in Array.FindAll(moves, move => HasOwn(move.From)))
        {
            Add(new Place(to, Namespace.Other));
            if (Array.Exists(_namespaces, space => space.Database == to))
            {
                foreach (var key in _target.Scan(database => database == from).SelectMany(static page => page))
                {
                    Add(PlaceOf(to, key.Name));
                }
            }
        }
    }

    /// <summary>The key is in a place where the sync may delete nothing. The checkpoints of syncs belong to no application.</summary>
    public bool IsForeign(TargetKey key) => !_options.Pair.IsWholeTarget && !_own.Contains(PlaceOf(key.Database, key.Name)) && !SyncKeys.IsNote(key.Name);

    /// <summary>False: the sync may delete nothing in this database.</summary>
    public bool HasOwn(int database) => _options.Pair.IsWholeTarget || PlacesIn(database).Any(_own.Contains);

    /// <summary>The foreign keys of some databases, page by page. A database that wholly belongs to the sync needs no scan.</summary>
    public IEnumerable<TargetKey[]> ScanForeign(Func<int, bool> wants) => _options.Pair.IsWholeTarget ? []
        : _target.Scan(database => wants(database) && !PlacesIn(database).All(_own.Contains)).Select(page => Array.FindAll(page, IsForeign));

    /// <returns>The name of a place in these databases that has foreign keys; null: there is none.</returns>
    public string? FindForeign(Func<int, bool> wants) => ScanForeign(wants).FirstOrDefault(static page => page.Length > 0) is [var key, ..] ? NameOf(key) : null;

    /// <summary>For people: the place of a foreign key, or its database if all of that is foreign.</summary>
    public string NameOf(TargetKey key) => PlaceOf(key.Database, key.Name).Namespace switch
    {
        _ when !HasOwn(key.Database) => NameOf(key.Database),
        Namespace.Other => $"database {key.Database} outside its namespaces",
        var name => $"namespace '{name}'",
    };

    public static string NameOf(int database) => $"database {database}";

    /// <summary><c>--flush</c> empties the whole target. If <c>--database</c> or a namespace shows that the target is divided, it must find no keys of others.</summary>
    /// <param name="databases">The copy is known to write to these.</param>
    /// <exception cref="SyncException">It would delete foreign keys.</exception>
    public void CheckFlush(IEnumerable<int> databases)
    {
        if (!_options.Pair.Flushes || (_options.Rules.Databases.Count == 0 && _namespaces.Length == 0 && Obstacle is null))
        {
            return;
        }

        if (Obstacle is not null)
        {
            throw new SyncException($"--flush: {Obstacle}");
        }

        foreach (var database in databases)
        {
            Add(new Place(database, Namespace.Other));
        }

        if (FindForeign(static _ => true) is { } place)
        {
            throw new SyncException($"--flush would delete the keys in {place}, where this sync has never copied; leave it out. Otherwise {WholeTargetAdvice}");
        }
    }

    private void Add(Place place)
    {
        if (_own.Add(place))
        {
            Text += string.Create(CultureInfo.InvariantCulture, $"{(Text.Length > 0 ? "," : "")}{place.Database}/{place.Namespace}");
        }
    }

    private Place PlaceOf(int database, ReadOnlySpan<byte> key) => new(database, _groups.Find(database, key) is >= 0 and var at ? _namespaces[at].Name : Namespace.Other);

    private IEnumerable<Place> PlacesIn(int database) =>
        _namespaces.Where(space => space.Database == database).Select(static space => space.Name).Append(Namespace.Other).Select(name => new Place(database, name));

    private readonly record struct Place(int Database, string Namespace);
}
