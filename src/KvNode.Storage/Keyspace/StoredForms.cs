namespace KvNode.Storage;

/// <summary>The forms in which the store may write data, beyond those of release 1.0.0. Each waits for a cluster level, so that an earlier release can
/// still open the store after a rollback. No result depends on them.</summary>
/// <param name="InlineItemsAndChunks">A small collection lives in its head, and a long string in chunks.</param>
/// <param name="CompressedValues">The disk may hold compressed values.</param>
/// <param name="ExpiryChecksums">New records in the index of expiry get checksums.</param>
/// <param name="CompactCollections">A list may be stored in blocks, and a head has room for more items.</param>
public readonly record struct StoredForms(bool InlineItemsAndChunks, bool CompressedValues, bool ExpiryChecksums, bool CompactCollections);
