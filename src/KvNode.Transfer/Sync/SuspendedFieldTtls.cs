using KvNode.Transfer.Sync.Scans;

namespace KvNode.Transfer.Sync;

/// <summary>As <see cref="SuspendedTtls"/>, for the fields of hashes while a file is replayed.</summary>
/// <remarks>Redis takes no time of a field beyond 2^46 ms. So the times up to the year 2527 move to the years 3084 to 3642. They keep their order,
/// also with the later times that stand for "never".</remarks>
internal static class SuspendedFieldTtls
{
    public const long Shift = 1L << 45;

    /// <summary>A later time stays as it is.</summary>
    public const long HeldMax = 1L << 44;

    public static long Hold(long timeMs) => timeMs < HeldMax ? Math.Max(timeMs, 0) + Shift : timeMs;

    /// <summary>Gives all fields of a target their own times. A field whose time has passed goes at once.</summary>
    /// <exception cref="IOException">The target is away, or refuses.</exception>
    public static void Release(ISyncTarget target)
    {
        foreach (var master in target.Masters)
        {
            var pipeline = new Pipeline();
            using var server = new ScannedServer(master, pipeline);
            server.Open(isAlone: true);
            foreach (var database in server.FindDatabases())
            {
                foreach (var page in server.TrySelect(database) ? server.Scan() : throw new IOException($"{master} refuses SELECT {database}"))
                {
                    pipeline.Run(page, key => ReleaseAsync(server, key));
                }
            }
        }
    }

    private static async Task ReleaseAsync(ScannedServer server, string key)
    {
        if ((await server.AskAsync(key, "TYPE", key)).ToString() != "hash")
        {
            return;
        }

        for (var pages = new ValuePages(server, key, "hash"); !pages.IsAtEnd;)
        {
            string[] fields = [.. (await pages.ReadAsync()).Where(static (_, i) => i % 2 == 0)];
            var times = fields.Length > 0 ? await server.FieldTimesAsync(key, fields) : [];
            var held = fields.Zip(times).Where(static field => field.Second is >= Shift and < Shift + HeldMax)
                .GroupBy(static field => field.Second - Shift, static field => field.First);

            // Each field goes before the others of its time, so the reverse keeps their order.
            _ = await Task.WhenAll(held.Select(same => server.AskAsync(key, ["HPEXPIREAT", key, $"{same.Key}", "FIELDS", $"{same.Count()}", .. same.Reverse()])));
        }
    }
}
