using KvNode.Commands.Settings;
using KvNode.Search.Records;
using KvNode.Storage;

namespace KvNode.Search.Queries;

/// <summary>Gives a query its documents back, each after its cold pages were read together with those of the next ones. It changes no result.</summary>
internal sealed class QueryWarmer(KeyspaceView view, IndexView index)
{
    private readonly List<byte> _name = [];

    public bool HasColdPages => view is StoreReadView { HasColdPages: true };

    /// <summary>A read of this record would wait for the disk.</summary>
    public bool IsCold(byte[] name)
    {
        if (!HasColdPages || view.Cold is not null)
        {
            return false;
        }

        using var system = new SystemDatabase(view);
        var pages = new ColdPages();
        view.Cold = pages;
        WarmRecords([name]);
        view.Cold = null;
        return pages.Count > 0;
    }

    /// <summary>For the records whose names are this and a number.</summary>
    public IEnumerable<long> Records(byte[] start, IEnumerable<long> numbers) =>
        Warm(numbers, number => _name.Numbered(start, number).ToArray(), isKey: false);

    public IEnumerable<long> Rows(IEnumerable<long> numbers) => Records([Items.Row], numbers);

    /// <summary>For <see cref="IndexView.PostingsOf"/>.</summary>
    public IEnumerable<long> Postings(IEnumerable<long> numbers) => Warm(Rows(numbers), number => _name.OfKey(index.KeyOf(number)).ToArray(), isKey: false);

    public IEnumerable<long> Documents(IEnumerable<long> numbers) => Warm(Rows(numbers), number => index.KeyOf(number).ToArray(), isKey: true);

    private IEnumerable<long> Warm(IEnumerable<long> numbers, Func<long, byte[]> nameOf, bool isKey)
    {
        if (!HasColdPages || view.Cold is not null)
        {
            return numbers;
        }

        return numbers.Chunk(ColdPages.ReadsMax).SelectMany(some =>
        {
            Fetch(Array.ConvertAll(some, nameOf.Invoke), isKey);
            return some;
        });
    }

    private void Fetch(byte[][] names, bool isKey)
    {
        using var selected = new SelectedDatabase(view, isKey ? 0 : KeyspaceView.SystemDatabase);
        var pages = new ColdPages();
        view.Cold = pages;
        for (var round = 0; pages.BeginRound(round); round++)
        {
            if (isKey)
            {
                Array.ForEach(names, key => view.Warm(key, out _));
                continue;
            }

            WarmRecords(names);
        }

        view.Cold = null;
    }

    private void WarmRecords(byte[][] names)
    {
        var id = view.Warm(IndexCatalog.KeyOf(IndexCatalog.ItemsLetter, index.Schema.Name), out _);
        if (id != 0)
        {
            Array.ForEach(names, name => view.WarmMember(id, name));
        }
    }
}
