namespace KvNode.Server.Options;

/// <summary>How to read a gzip snapshot; KvNode's own files are always recognised by their content.</summary>
internal enum SnapshotDialect
{
    /// <summary>By content: kvnode when every key begins with <c>k</c> and they are in order, otherwise
    /// bitraft.</summary>
    Auto,

    /// <summary>Keys carry a leading <c>k</c>, which is taken off. A key without it is an error.</summary>
    KvNode,

    /// <summary>Keys are as they stand.</summary>
    Bitraft,
}
