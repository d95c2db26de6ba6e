using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each key has the same chance, wherever it lies. All seeds are fixed.</summary>
public sealed class RandomKeyTests : IDisposable
{
    private readonly TestKeyspace _keys = new();

    public void Dispose() => _keys.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void NumberedKeys(bool isFlushed)
    {
        Put("user:", 2000);
        if (isFlushed)
        {
            _keys.Store.Checkpoint();
        }

        ExpectEven();
    }

    [Fact]
    public void KeysInFullAndInNearlyEmptyPages()
    {
        Put("large:", 1500, valueBytes: 1500);
        Put("small:", 500);
        _keys.Store.Checkpoint();
        ExpectEven();
    }

    [Fact]
    public void KeysThatAreOverwrittenDeletedOrExpired()
    {
        Put("a", 500);
        Put("b", 500);
        _keys.Put("", "v");
        _keys.Store.Checkpoint();
        Put("a", 250);
        Put("c", 500);
        _keys.Write(static view =>
        {
            for (var i = 0; i < 250; i++)
            {
                _ = view.Remove(Wire.Bytes($"b{i}"));
                _ = view.SetExpiry(Wire.Bytes($"c{i}"), TestKeyspace.NowMs - 1);
            }
        });
        ExpectEven();
    }

    [Fact]
    public void LongKeys()
    {
        Put(new string('a', 508), 200);
        Put(new string('b', 5110), 60);
        Put("c", 100);
        _keys.Put("", "v");
        _keys.Store.Checkpoint();
        ExpectEven();
    }

    [Fact]
    public void FewKeysBesideThoseOfAnotherDatabase()
    {
        Put("few", 20);
        Put("many", 20_000, database: 1);
        ExpectEven();
    }

    private void Put(string prefix, int count, int valueBytes = 1, int database = 0) => _keys.Write(view =>
    {
        view.Database = database;
        for (var i = 0; i < count; i++)
        {
            view.SetString(Wire.Bytes($"{prefix}{i}"), new byte[valueBytes]);
        }
    });

    private void ExpectEven()
    {
        var names = _keys.Keys.Select(static key => Wire.Text(key)).ToArray();
        var random = new Random(1);
        using var view = _keys.Store.OpenView();
        Chance.ExpectEven(names, [.. Enumerable.Range(0, 10 * names.Length).Select(_ => view.TryDrawKey(random, out var key) ? Wire.Text(key) : "none")]);
    }
}
