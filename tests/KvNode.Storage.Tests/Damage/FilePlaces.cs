using System.Text;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage.Tests;

/// <summary>Some bytes of a data file that have one meaning.</summary>
/// <param name="Kind">The tree, the kind of page and the part, such as "d leaf offset".</param>
/// <param name="Key">Of the node that the bytes belong to.</param>
internal sealed record FilePlace(string Kind, int At, int Bytes, byte[] Key);

/// <summary>Lists the bytes in use of a sound data file by their meaning.</summary>
/// <remarks>Nearly all bytes of a file are values or free. A bit that is drawn from the whole file would hardly ever hit the root of a tree, the length of
/// a key or a number in the list of free pages. So a test draws the kind of place first.</remarks>
internal sealed class FilePlaces
{
    private readonly byte[] _data;
    private readonly int _pageBytes;

    public FilePlaces(string path)
    {
        _data = File.ReadAllBytes(path);
        using var file = PageFile.Open(path);
        _pageBytes = file.PageBytes;
        foreach (var meta in (int[])[0, _pageBytes])
        {
            Add("meta header", meta, PageFile.FreeListAt);
            AddTreeRecord("meta", meta + PageFile.FreeListAt);
            AddTreeRecord("meta", meta + PageFile.FreeListAt + PageFile.TreeBytes);
            Add("meta last page", meta + PageFile.LastPageAt, 2);
            Add("meta transaction", meta + PageFile.TransactionAt, 1);
        }

        AddPage("main", PageFile.RootOf(file.Main));
        AddPage("free", PageFile.RootOf(file.FreeList));
    }

    public List<FilePlace> All { get; } = [];

    private void Add(string kind, int at, int bytes, byte[]? key = null)
    {
        if (bytes > 0)
        {
            All.Add(new FilePlace(kind, at, bytes, key ?? []));
        }
    }

    private void AddTreeRecord(string owner, int at)
    {
        Add($"{owner} tree head", at, 8);
        Add($"{owner} tree counts", at + 8, 32);
        Add($"{owner} tree root", at + 40, 1);
    }

    private void AddPage(string tree, ulong number)
    {
        var page = (int)number * _pageBytes;
        var isLeaf = _data[page + PageFile.FlagsAt] == PageFile.LeafPage;
        var kind = $"{tree} {(isLeaf ? "leaf" : "branch")}";
        Add($"{kind} number", page, PageFile.FlagsAt);
        Add($"{kind} header", page + PageFile.FlagsAt, PageFile.HeaderBytes - PageFile.FlagsAt);
        for (var at = page + PageFile.HeaderBytes; at < page + PageFile.ReadPlace(_data, page + PageFile.OffsetsEndAt); at += 2)
        {
            var node = page + PageFile.ReadPlace(_data, at);
            var key = PageFile.KeyOf(_data, node).ToArray();
            Add($"{kind} offset", at, 2, key);
            Add($"{kind} node", node, PageFile.NodeBytes, key);
            Add($"{kind} key", node + PageFile.NodeBytes, key.Length, key);
            if (isLeaf)
            {
                // The last byte of an id, and of a name: a wrong bit there often keeps the order.
                Add($"{kind} end of id", node + PageFile.NodeBytes + sizeof(ulong) - 1, tree is "x" or "c" ? 1 : 0, key);
                Add($"{kind} end of {(Layout.IsLink(key) ? "link" : "key")}", node + PageFile.NodeBytes + key.Length - 1, 1, key);
                AddValue(tree, node, key);
            }
            else
            {
                Add($"{kind} child", node, 1, key);
                AddPage(tree, PageFile.ChildOf(_data, node));
            }
        }
    }

    private void AddValue(string tree, int node, byte[] key)
    {
        var (data, length) = (PageFile.DataAt(_data, node), PageFile.LengthOf(_data, node));
        var flags = PageFile.ReadShort(_data, node + PageFile.NodeFlagsAt);
        if (flags == PageFile.DataOnOwnPages)
        {
            var first = (int)PageFile.ReadLong(_data, data) * _pageBytes;
            Add($"{tree} key of own pages", node + PageFile.NodeBytes, key.Length, key);
            Add($"{tree} pointer to own pages", data, 2, key);
            Add($"{tree} header of own pages", first, PageFile.HeaderBytes, key);
            Add($"{tree} head on own pages", first + PageFile.HeaderBytes, ValueHead.BytesMax, key);
            Add($"{tree} value on own pages", first + PageFile.HeaderBytes, length, key);
        }
        else if (flags == PageFile.DataIsTree && PageFile.RootOf(_data.AsSpan(data)) is var root and not PageFile.NoPage)
        {
            AddTreeRecord("main", data);
            AddPage(Encoding.ASCII.GetString(key).TrimEnd('\0'), root);
        }
        else
        {
            Add($"{tree} {(Layout.IsLink(key) ? "link" : "value")}", data, length, key);
            for (var at = 0; tree == "free" && at < length; at += sizeof(ulong))
            {
                Add("free page number", data + at, 1, key);
            }
        }
    }
}
