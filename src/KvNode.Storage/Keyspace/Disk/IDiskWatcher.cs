namespace KvNode.Storage;

/// <summary>Hears which records the write transactions of a keyspace change. The writer's thread calls it, and it must not throw.</summary>
internal interface IDiskWatcher
{
    /// <summary>A transaction begins. The one before it was aborted, unless <see cref="Committed"/> came between. It may wait.</summary>
    void Begin();

    /// <summary>The transaction is about to store or delete this record.</summary>
    /// <param name="table">One of <see cref="Tables"/>, or <see cref="Tables.SystemRecords"/>.</param>
    /// <param name="key">The whole key, however long.</param>
    void Change(int table, ReadOnlySpan<byte> key, int valueBytes);

    /// <summary>Readers that are rented from now on see the changes.</summary>
    void Committed();
}
