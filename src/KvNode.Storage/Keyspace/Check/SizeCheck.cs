namespace KvNode.Storage;

/// <summary>Counts the bytes of all keys anew, and compares them with the <see cref="DiskSizes"/>.</summary>
internal static class SizeCheck
{
    /// <summary>The records are sound.</summary>
    public static void Run(DiskReader reader, ValueLayouts layouts, Findings findings, CancellationToken cancellation)
    {
        if (DiskSizes.Read(reader) is not { } sizes)
        {
            return;
        }

        var databases = reader.ReadDatabases();
        for (var slot = 0; slot < Math.Max(reader.Counts.End, sizes.Tables.End); slot = SizeSlots.After(slot))
        {
            var (table, bytes) = (SizeSlots.TableAt(slot), default(ByteCounts));
            using var keys = reader.OpenCursor(table);
            var more = (table == Tables.Replicated || databases.Contains(table)) && keys.SeekFirst();
            for (; more && sizes.HasCounted(table, keys.Key); more = keys.MoveNext())
            {
                cancellation.ThrowIfCancellationRequested();
                var head = HeadSize.Of(keys.Key.Length, keys.StoredHead, layouts);
                var itemBytes = head.Id == 0 ? default : DiskSizes.WalkItems(reader, head.Id, head.Layout);
                if (head.Id != 0 && reader.TryGetSealed(DiskSizes.NameItems(head.Id), out var record) && DiskSizes.ReadItems(record) != itemBytes)
                {
                    findings.Add($"the items of key {KeyText.Show(keys.Key)} have {itemBytes}, and their record says {DiskSizes.ReadItems(record)}");
                }

                bytes += head.With(itemBytes);
            }

            if (bytes != sizes.Tables[slot])
            {
                findings.Add($"table {table} has {bytes}, and the record of the sizes says {sizes.Tables[slot]}");
            }
        }

        CheckPrefixes(reader, sizes.Prefixes, layouts, findings, cancellation);
    }

    private static void CheckPrefixes(DiskReader reader, PrefixSizes sizes, ValueLayouts layouts, Findings findings, CancellationToken cancellation)
    {
        for (var at = 0; at < sizes.Map.Count; at++)
        {
            var prefix = sizes.Map[at];
            var bytes = default(ByteCounts);
            using var keys = reader.OpenCursor(prefix.Table);
            for (var more = keys.SeekAtOrAfter(prefix.Bytes); more && sizes.FindCounted(prefix.Table, keys.Key) == at; more = keys.MoveNext())
            {
                cancellation.ThrowIfCancellationRequested();
                var head = HeadSize.Of(keys.Key.Length, keys.StoredHead, layouts);
                bytes += head.With(head.Id == 0 ? default : DiskSizes.OfItems(reader, head.Id, head.Layout));
            }

            if (bytes != sizes.Counts[at])
            {
                findings.Add($"the prefix {KeyText.Show(prefix.Bytes)} of table {prefix.Table} has {bytes}, and the record of the sizes says {sizes.Counts[at]}");
            }
        }
    }
}
