using KvNode.Storage;

namespace KvNode.Commands.Table.Values;

/// <summary>The links between values, such as the rules of time series, while a whole database is written as commands.</summary>
/// <remarks>The command that makes a link needs both keys, and the keys come in byte order. So the links wait for the database's last key.</remarks>
internal sealed class PendingLinks
{
    private readonly Dictionary<DataType, SortedDictionary<byte[], byte[]>> _byType = [];

    /// <param name="links">Only the type reads them.</param>
    public void Add(DataType type, ReadOnlySpan<byte> key, byte[] links)
    {
        if (!_byType.TryGetValue(type, out var linksByKey))
        {
            linksByKey = new(KeyComparer.Instance);
            _byType.Add(type, linksByKey);
        }

        linksByKey[key.ToArray()] = links;
    }

    /// <summary>Writes the commands of all links, and forgets them. The sink must still speak of their database.</summary>
    public void Write(ICommandSink sink)
    {
        foreach (var (type, linksByKey) in _byType)
        {
            type.RewriteLinks(linksByKey, sink);
        }

        _byType.Clear();
    }
}
