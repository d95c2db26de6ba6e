using KvNode.Commands.Settings;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The times of fields, and the JSON documents, that replicas get behind an entry's transaction. Redis 7.0 discards a transaction that has a command which it does
/// not know, and goes on after such a command alone.</summary>
/// <remarks>The times are read at the entry's end, so a note too many does no harm, and none is taken back. The apply thread's.</remarks>
internal sealed class PendingTimes
{
    // In the order of the keys, which is the same on all nodes.
    private readonly SortedDictionary<byte[], Note> _keys = new(KeyComparer.Instance);

    // After MOVE and SWAPDB a noted key may be in any of these.
    private readonly SortedSet<int> _databases = [];

    public bool IsEmpty => _keys.Count == 0;

    public void Add(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> field) => NoteOf(database, key).Fields?.Add(field.ToArray());

    /// <summary>Notes all fields of a key.</summary>
    public void Add(int database, ReadOnlySpan<byte> key) => NoteOf(database, key).Fields = null;

    public void Rename(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
        if (!IsEmpty && _keys.ContainsKey(key.ToArray()))
        {
            Add(database, newKey);
        }
    }

    /// <summary>Keys may have gone from one of two databases to the other.</summary>
    public void Mix(int first, int second) => _databases.UnionWith(IsEmpty ? [] : [first, second]);

    public void Write(KeyspaceView view, ChangeWriter changes)
    {
        if (IsEmpty)
        {
            return;
        }

        foreach (var database in _databases)
        {
            using var selected = new SelectedDatabase(view, database);
            foreach (var (key, note) in _keys)
            {
                if (view.TryGetInfo(key, out var info))
                {
                    DataType.Of(info.Kind).RewriteTimes(view, key, note.Fields, changes.In(database));
                }
            }
        }
    }

    public void Clear()
    {
        _keys.Clear();
        _databases.Clear();
    }

    private Note NoteOf(int database, ReadOnlySpan<byte> key)
    {
        _ = _databases.Add(database);
        var name = key.ToArray();
        return _keys.TryGetValue(name, out var note) ? note : _keys[name] = new Note();
    }

    private sealed class Note
    {
        /// <summary>Null: all.</summary>
        public List<byte[]>? Fields { get; set; } = [];
    }
}
