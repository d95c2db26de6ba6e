using KvNode.Commands.Table.Values;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Server.Tests;

/// <summary>A real store in a directory of its own, opened when it is first needed, and what tests ask of it.</summary>
internal sealed class TestKeyspace : IDisposable
{
    public const long NowMs = 1_700_000_000_000;

    private string? _directory;
    private Store? _store;
    private ulong _index;

    public ValueLayouts Layouts { get; init; } = DataTypes.Layouts;

    /// <summary>Later writes happen so long after <see cref="NowMs"/>.</summary>
    public long PassedMs { get; set; }

    public Store Store => _store ??= Open();

    public long Count
    {
        get
        {
            using var view = Store.OpenView();
            return view.Count;
        }
    }

    /// <summary>Keys in order.</summary>
    public IEnumerable<byte[]> Keys
    {
        get
        {
            var keys = new List<byte[]>();
            using var view = Store.OpenView();
            using var cursor = view.Scan();
            while (cursor.MoveNext())
            {
                keys.Add(cursor.Key.ToArray());
            }

            return keys;
        }
    }

    public void Put(string key, string value) => Write(view => view.SetString(Wire.Bytes(key), Wire.Bytes(value)));

    public void PutMany(IEnumerable<(string Key, string Value)> pairs) => Write(view =>
    {
        foreach (var (key, value) in pairs)
        {
            view.SetString(Wire.Bytes(key), Wire.Bytes(value));
        }
    });

    public void PutHash(string key) => Write(view =>
    {
        using var hash = view.Hash(Wire.Bytes(key));
        _ = hash.Set("field"u8, "value"u8);
    });

    /// <summary>The string at the key, <c>(hash)</c> or another kind; null when there is none.</summary>
    public string? Find(string key)
    {
        using var view = Store.OpenView();
        return !view.TryGet(Wire.Bytes(key), out var value, out var kind) ? null
            : kind == ValueKind.String ? Wire.Text(value.Join()) : $"({Wire.Text(DataType.Of(kind).Name)})";
    }

    public void Write(Action<WriteView> write)
    {
        var view = Store.BeginBatch();
        view.AdvanceClock(NowMs + PassedMs);
        view.BeginCommand();
        write(view);
        Store.Publish(++_index, 1, NowMs + PassedMs);
    }

    public void Dispose()
    {
        if (_store is not null)
        {
            _store.Dispose();
            Directory.Delete(_directory!, recursive: true);
        }
    }

    private Store Open()
    {
        _directory = Directory.CreateTempSubdirectory("kvnode-keyspace-").FullName;
        return Store.Open(_directory, new StoreOptions
        {
            Layouts = Layouts,
            FlushInterval = TimeSpan.FromHours(1),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
    }
}
