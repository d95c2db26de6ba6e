using System.Globalization;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Compares two streams: entries, last id, settings, and of each group its last id, its consumers, and who has which pending entry.</summary>
/// <remarks>Idle times and the counters of deliveries and reads do not count. Redis's own replicas differ from their master in these.</remarks>
internal sealed class StreamComparison(KeyComparison servers, string key)
{
    private static readonly string[] Settings = ["idmp-duration", "idmp-maxsize"];
    private static readonly string SettingDefault = StreamProducers.SettingDefault.ToString(CultureInfo.InvariantCulture);

    public async Task<bool> IsSameAsync()
    {
        var (one, other) = await servers.AskBothAsync("XINFO", "STREAM", key);
        if ((one.ValueOf("last-generated-id") is { } last && (other.ValueOf("last-generated-id") ?? last) != last) || !await HasSameSettingsAsync(one, other)
            || !await HasSameRangeAsync((from, count) => ["XRANGE", key, from, "+", "COUNT", count]))
        {
            return false;
        }

        if (await ListAsync(["XINFO", "GROUPS", key], "last-delivered-id") is not { } groups)
        {
            return false;
        }

        foreach (var group in groups)
        {
            if (await ListAsync(["XINFO", "CONSUMERS", key, group], "pending") is null || !await HasSameRangeAsync((from, count) => ["XPENDING", key, group, from, "+", count]))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>KvNode does not show settings that have their defaults. They do not count beside a server that cannot store them.</summary>
    private async Task<bool> HasSameSettingsAsync(ServerReply one, ServerReply other)
    {
        if (Array.TrueForAll(Settings, name => (one.ValueOf(name) ?? SettingDefault) == (other.ValueOf(name) ?? SettingDefault)))
        {
            return true;
        }

        if (one.ValueOf(Settings[0]) is not null && other.ValueOf(Settings[0]) is not null)
        {
            return false;
        }

        var (first, second) = await servers.AskBothAsync("COMMAND", "INFO", "XCFGSET");
        return first.Items is not [{ IsNull: false }] || second.Items is not [{ IsNull: false }];
    }

    private static StreamId IdOf(ServerReply entry)
    {
        var numbers = entry.Items[0].ToString().Split('-');
        return new StreamId(ulong.Parse(numbers[0], CultureInfo.InvariantCulture), ulong.Parse(numbers[1], CultureInfo.InvariantCulture));
    }

    /// <returns>The names of the groups or consumers; null: they differ, or one of them does in the field.</returns>
    private async Task<string[]?> ListAsync(string[] command, string field)
    {
        var (one, other) = await servers.AskBothAsync(command);
        var rows = Rows(one);
        return rows.SequenceEqual(Rows(other)) ? Array.ConvertAll(rows, static row => row.Name) : null;

        (string Name, string? Value)[] Rows(ServerReply list) =>
            [.. list.Items.Select(map => (Name: map.ValueOf("name") ?? "", map.ValueOf(field))).OrderBy(static row => row.Name, StringComparer.Ordinal)];
    }

    /// <summary>Compares the first two parts of each row: an id, and the entry's fields or its consumer.</summary>
    private async Task<bool> HasSameRangeAsync(Func<string, string, string[]> command)
    {
        // Redis before 6.2 takes no range that begins behind an id.
        for (var (from, count) = (default(StreamId), ValuePages.FirstCount); ;)
        {
            var (one, other) = await servers.AskBothAsync(command($"{from.Ms}-{from.Number}", $"{count}"));
            var isSame = one.Items.Length == other.Items.Length && one.Items.Zip(other.Items).All(static rows =>
                rows.First.Items.Zip(rows.Second.Items).Take(2).All(static parts => KeyComparison.AreEqual(parts.First, parts.Second)));
            if (!isSame || one.Items.Length < count || IdOf(one.Items[^1]) == StreamId.Last)
            {
                return isSame;
            }

            (from, count) = (IdOf(one.Items[^1]).Next, ValuePages.CountAfter(count, one));
        }
    }
}
