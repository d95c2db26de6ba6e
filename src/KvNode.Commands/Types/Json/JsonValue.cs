using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The document at a key, if there is one.</summary>
/// <remarks>PERSISTED: one item <c>m</c> without a name. Its value is the text that <see cref="JsonParser"/> writes.</remarks>
internal ref struct JsonValue(KeyspaceView view, ReadOnlySpan<byte> key) : ICollectionValue
{
    private Collection _items = new(view, key, JsonType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    /// <summary>Looks the text up. It is empty without a document.</summary>
    public readonly StringValue Find() => _items.StringOf(Collection.Member, default);

    /// <inheritdoc cref="Find"/>
    public readonly JsonText Read(WorkMeter meter) => new(Find().Join(), meter);

    /// <summary>Writes the key, which keeps its TTL. Replicas get the document by <see cref="JsonType.RewriteTimes"/>.</summary>
    public void Store(scoped ReadOnlySpan<byte> text)
    {
        _items.PutWhole(text);
        ((ICommandWatcher?)_items.Watcher)?.NoteTime(_items.Database, _items.Key, default);
        _items.Save();
    }
}

/// <summary>Opens a document. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class JsonAccess
{
    public static JsonValue Json(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static JsonValue Json(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Json(key));

    public static JsonValue Json(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Json(key));
}
