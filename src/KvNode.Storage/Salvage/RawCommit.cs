using KvNode.Storage.Lmdb;
using static KvNode.Storage.Lmdb.PageFile;

namespace KvNode.Storage.Salvage;

/// <summary>A record of a table, or a hole where one or more could not be read.</summary>
/// <param name="Name">Null for a hole of which nothing is known. The name of a damaged record may be wrong itself.</param>
/// <param name="Record">With its checksum, which matches; null: it is damaged.</param>
/// <param name="IsMisplaced">It is sound but out of order, so its place says nothing about the keys that are missing.</param>
internal readonly record struct RawRecord(byte[]? Name, byte[]? Record, bool IsMisplaced = false);

/// <summary>The state to which one of the two meta pages of a damaged file leads.</summary>
internal sealed class RawCommit
{
    private readonly RawFile _file;
    private readonly PageOwners _owners;
    private readonly byte[] _meta;

    // LMDB's record of each table's tree, and of sys; null: it is lost.
    private readonly byte[]?[] _trees = new byte[]?[DiskDatabases.TreeKeys.Length];

    private RawCommit(RawFile file, byte[] meta)
    {
        _file = file;
        _meta = meta;
        _owners = new PageOwners(file, meta);
        FindTrees();
    }

    public DiskState State { get; private set; }

    public byte[] EngineState { get; private set; } = [];

    public DatabaseTables Databases { get; private set; } = DatabaseTables.First;

    /// <summary>The keys that each table must have. A checksum covers these numbers.</summary>
    public ByTable<KeyCounts> Counts { get; private set; } = new();

    private ulong MainRoot => RootOf(_meta.AsSpan(FreeListAt + TreeBytes));

    /// <summary>The commits whose own records are sound, the newest first. The transaction numbers have no checksum, so they only break a tie.</summary>
    public static List<RawCommit> FindAll(RawFile file) =>
    [
        .. file.Metas.Select(meta => new RawCommit(file, meta)).Where(static commit => commit.TryReadState())
            .OrderByDescending(static commit => commit.State.AppliedIndex).ThenByDescending(static commit => ReadLong(commit._meta, TransactionAt)),
    ];

    /// <summary>Compares the page numbers of all trees. It reads the whole file but for long values, and comes before any <see cref="Records"/>.</summary>
    public void ClaimPages()
    {
        _owners.Claim(MainRoot);
        foreach (var tree in _trees.OfType<byte[]>())
        {
            _owners.Claim(RootOf(tree));
        }
    }

    /// <summary>The tree has fewer nodes than LMDB has counted. That count has no checksum.</summary>
    public bool LacksRecords(int tree) => _trees[tree] is { } record && (ulong)Nodes(tree, prefix: []).Distinct().LongCount() < RecordsOf(record);

    /// <summary>The value of a table's empty key, with its checksum; null: there is none that is sound.</summary>
    public byte[]? EmptyKeyOf(int table) => Nodes(Tables.SystemRecords, Tables.EmptyKeyNames[table])
        .Where(node => node?.Key.SequenceEqual(Tables.EmptyKeyNames[table]) == true)
        .Select(node => ValueOf(node!.Value)).FirstOrDefault(static record => RecordChecksum.Matches(default, record));

    /// <summary>The records of a tree whose names begin so, with long keys put together. The sound ones ascend.</summary>
    public IEnumerable<RawRecord> Records(int tree, byte[] prefix)
    {
        byte[]? last = null;
        foreach (var (name, node) in NamedNodes(tree, prefix))
        {
            var record = node is { } found ? ValueOf(found) : null;
            if (name is null || !RecordChecksum.Matches(name, record))
            {
                yield return new RawRecord(name, Record: null);
            }
            else if (last is not null && name.AsSpan().SequenceCompareTo(last) <= 0)
            {
                yield return new RawRecord(name, Record: null, IsMisplaced: true);
            }
            else
            {
                last = name;
                yield return new RawRecord(name, record);
            }
        }
    }

    /// <summary>Follows the links of long keys. A key may have thousands, so the way down is a stack and no recursion.</summary>
    private IEnumerable<(byte[]? Name, RawNode? Node)> NamedNodes(int tree, byte[] prefix)
    {
        var name = new List<byte>();
        var buckets = new Stack<(ulong Id, int NameBytes, Queue<RawNode?> Nodes)>();
        foreach (var first in Nodes(tree, prefix))
        {
            buckets.Push((Id: 0, NameBytes: 0, new Queue<RawNode?>([first])));
            while (buckets.TryPop(out var bucket))
            {
                var found = bucket.Nodes.Dequeue();
                if (bucket.Nodes.Count > 0)
                {
                    buckets.Push(bucket);
                }

                if (found is not { } node)
                {
                    yield return default;
                    continue;
                }

                name.RemoveRange(bucket.NameBytes, name.Count - bucket.NameBytes);
                name.AddRange(node.Key[(bucket.Id == 0 ? 0 : Layout.BucketIdBytes)..]);
                if (!Layout.IsLink(node.Key))
                {
                    yield return (name.ToArray(), node);
                    continue;
                }

                // The ids rise along a chain, so a wrong one cannot make a circle.
                var id = node.InlineValue.ToArray();
                var isLink = id.Length == Layout.BucketIdBytes && Layout.ReadId(id) > bucket.Id;
                var nodes = new Queue<RawNode?>(isLink ? Nodes(Tables.Buckets, id).DefaultIfEmpty() : [null]);
                buckets.Push((isLink ? Layout.ReadId(id) : 0, name.Count, nodes));
            }
        }
    }

    private IEnumerable<RawNode?> Nodes(int tree, byte[] prefix) => _trees[tree] is { } record ? Nodes(RootOf(record), default, prefix, depth: 0) : [null];

    /// <summary>The nodes of the leaves below a page whose keys begin so. Null stands for those that cannot be read.</summary>
    private IEnumerable<RawNode?> Nodes(ulong number, KeyBounds bounds, byte[] prefix, int depth)
    {
        if (number == NoPage)
        {
            return [];
        }

        if (depth == TreeReader.DepthMax || _owners.TryRead(number, bounds) is not { } page)
        {
            return [null];
        }

        if (page.IsLeaf)
        {
            return NodesOfLeaf(page, prefix);
        }

        return page.Nodes.SelectMany((found, index) =>
        {
            var ofChild = bounds.OfChild(page, index);
            if (found is not { } node)
            {
                return [null];
            }

            var mayHavePrefix = prefix.Length == 0 || ofChild.Holds(prefix) || ofChild.First.AsSpan().StartsWith(prefix);
            return mayHavePrefix ? Nodes(ChildOf(node.Page, node.At), ofChild, prefix, depth + 1) : [];
        });
    }

    /// <summary>A node with another prefix is a hole if it stands among the wanted ones, or if the offsets are in doubt.</summary>
    private static IEnumerable<RawNode?> NodesOfLeaf(RawPage leaf, byte[] prefix)
    {
        var first = leaf.Nodes.FindIndex(HasPrefix);
        var last = leaf.Nodes.FindLastIndex(HasPrefix);
        for (var i = 0; i < leaf.Nodes.Count; i++)
        {
            if (HasPrefix(leaf.Nodes[i]))
            {
                yield return leaf.Nodes[i];
            }
            else if (leaf.Nodes[i] is null || !leaf.IsWhole || (i > first && i < last))
            {
                yield return null;
            }
        }

        bool HasPrefix(RawNode? node) => node?.Key.StartsWith(prefix) == true;
    }

    private byte[]? ValueOf(RawNode node) => node.HasOwnPages && _owners.IsFree(RawFile.FirstPageOf(node)) ? null : _file.TryReadValue(node);

    /// <summary>Every store has the same trees, in the order of their names. So while all are there, the position tells a tree whose name is damaged.</summary>
    private void FindTrees()
    {
        var nodes = Nodes(MainRoot, default, prefix: [], depth: 0).ToList();
        var byName = Enumerable.Range(0, _trees.Length).OrderBy(static tree => DiskDatabases.TreeKeys[tree], KeyComparer.Instance).ToList();
        for (var position = 0; position < byName.Count; position++)
        {
            var name = DiskDatabases.TreeKeys[byName[position]];
            var named = nodes.FindAll(node => node?.Key.SequenceEqual(name) == true);
            var found = named is [var only] ? only : null;
            if (found is null && nodes.Count == byName.Count)
            {
                found = nodes[position];
            }

            _trees[byName[position]] = found is { InlineValue.Length: TreeBytes } tree ? tree.InlineValue.ToArray() : null;
        }
    }

    /// <summary>The checksum of a record covers its true name, so it finds the record also if the stored name is damaged.</summary>
    private bool TryReadState()
    {
        var records = Nodes(Tables.SystemRecords, prefix: []).OfType<RawNode>().Select(ValueOf).OfType<byte[]>().ToList();
        var databases = Find([.. Layout.DatabasesKey]);
        if (!Layout.TryReadState(Find([.. Layout.StateKey]), out var state, out _) || DatabasesRecord.ReadTables(databases) is not { } tables)
        {
            return false;
        }

        State = state;
        Databases = tables;
        Counts = DatabasesRecord.ReadCounts(databases)!;
        EngineState = Find([.. Layout.EngineKey]);
        return EngineState.Length > 0 || state.AppliedIndex == 0;

        byte[] Find(byte[] name) => records.Find(record => RecordChecksum.Matches(name, record))?[..^RecordChecksum.Bytes] ?? [];
    }
}
