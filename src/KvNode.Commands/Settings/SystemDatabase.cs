using KvNode.Storage;

namespace KvNode.Commands.Settings;

/// <summary>Selects <see cref="KeyspaceView.SystemDatabase"/>, which holds replicated state that is no user key, for as long as it lives.</summary>
/// <remarks>PERSISTED. The first letter of a key says to what it belongs:
/// <code>
/// b q s    scripts          c  settings, and cursors of scripts    u  users
/// f g m n  functions        i  slot indexes                        v  moving keys
/// p        the source       r  the stream for replicas             w  mirrors
/// k        the slot table   h  records of shards                   j o  moves of slots, and their copies
/// y        names for Sentinel's clients                            z  the plan of new shards, and clusters that this one has yielded to
/// e E      feeds            l  TTLs that followers of prefixes keep   a d x  search indexes
/// U        the revision of the users                               W  the history of writes for WATCH
/// P        the subscribers that scripts count                      t  the clock offset
/// T        the labels of time series                               F  the fences of fronts' links
/// L        the lines of users that most voters have had
/// </code></remarks>
internal readonly ref struct SystemDatabase(KeyspaceView view)
{
    private readonly SelectedDatabase _selected = new(view, KeyspaceView.SystemDatabase);

    /// <summary>Removes all keys that begin with one of these letters.</summary>
    public static void RemoveAll(WriteView view, ReadOnlySpan<byte> letters)
    {
        using var system = new SystemDatabase(view);
        foreach (var letter in letters)
        {
            using var keys = view.Scan(new KeyRange { Start = [letter], End = [(byte)(letter + 1)], HasEnd = true });
            while (keys.MoveNext())
            {
                _ = view.Remove(keys.Key);
            }
        }
    }

    /// <summary>Copies of the keys that begin with one of these letters, and of their values.</summary>
    public static List<(byte[] Key, byte[] Value)> ReadAll(KeyspaceView view, ReadOnlySpan<byte> letters)
    {
        using var system = new SystemDatabase(view);
        var records = new List<(byte[], byte[])>();
        foreach (var letter in letters)
        {
            using var keys = view.Scan(new KeyRange { Start = [letter], End = [(byte)(letter + 1)], HasEnd = true });
            while (keys.MoveNext())
            {
                records.Add((keys.Key.ToArray(), keys.Value.Join().ToArray()));
            }
        }

        return records;
    }

    public void Dispose() => _selected.Dispose();
}

/// <summary>Selects a database of a view for as long as it lives.</summary>
internal readonly ref struct SelectedDatabase
{
    private readonly KeyspaceView _view;
    private readonly int _before;

    public SelectedDatabase(KeyspaceView view, int database)
    {
        _view = view;
        _before = view.Database;
        view.Database = database;
    }

    public void Dispose() => _view.Database = _before;
}
