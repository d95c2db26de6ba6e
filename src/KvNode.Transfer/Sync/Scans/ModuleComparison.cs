using System.Globalization;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Compares a Bloom filter or a time series at two servers, a page at a time. Their payloads may be longer than a reply, and differ by their chunks.</summary>
internal sealed class ModuleComparison(KeyComparison servers, string key)
{
    public const string Filter = "MBbloom--";
    public const string Series = "TSDB-TYPE";

    private const int SamplesOfPage = 4096;

    // Each server computes the results of its rules with sums of its own, so they may differ by this part of their value.
    private const double RuleTolerance = 1e-10;

    /// <summary>The iterator of a chunk is one more than the position of its first byte. So both servers can go on behind the shorter chunk.</summary>
    public async Task<bool> IsSameFilterAsync()
    {
        var (header, otherHeader) = await servers.AskBothAsync("BF.SCANDUMP", key, "0");
        if (!KeyComparison.AreEqual(header, otherHeader))
        {
            return false;
        }

        for (var iterator = 1L; ;)
        {
            var (one, other) = await servers.AskBothAsync("BF.SCANDUMP", key, TextOf(iterator));
            var (chunk, otherChunk) = (ChunkOf(one), ChunkOf(other));
            var length = Math.Min(chunk.Length, otherChunk.Length);
            if (length == 0 || !chunk.AsSpan(0, length).SequenceEqual(otherChunk.AsSpan(0, length)))
            {
                return chunk.Length + otherChunk.Length == 0;
            }

            iterator += length;
        }
    }

    public async Task<bool> IsSameSeriesAsync()
    {
        var (info, otherInfo) = await servers.AskBothAsync("TS.INFO", key);

        // Redis before 8 names no policy for a series that follows the server's setting.
        var withPolicy = Has(info, "duplicatePolicy") && Has(otherInfo, "duplicatePolicy");
        if (!SettingsOf(info, withPolicy).SequenceEqual(SettingsOf(otherInfo, withPolicy), StringComparer.Ordinal))
        {
            return false;
        }

        var isDestination = Has(info, "sourceKey") || Has(otherInfo, "sourceKey");
        for (var from = 0L; ;)
        {
            var (one, other) = await servers.AskBothAsync("TS.RANGE", key, TextOf(from), "+", "COUNT", TextOf(SamplesOfPage));
            var samples = Array.ConvertAll(one.Items, SampleOf);
            var isSame = samples.Length == other.Items.Length
                && samples.Zip(other.Items.Select(SampleOf)).All(pair => pair.First.Equals(pair.Second) || (isDestination && DifferByRounding(pair.First, pair.Second)));
            if (!isSame || samples.Length < SamplesOfPage || samples[^1].Time == long.MaxValue)
            {
                return isSame;
            }

            from = samples[^1].Time + 1;
        }
    }

    private static string TextOf(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static byte[] ChunkOf(ServerReply reply) => reply.Items is [_, { Text: { } chunk }] ? chunk : [];

    /// <summary>Servers write one value with more or fewer digits. In a tuple, a NaN equals a NaN.</summary>
    private static (long Time, double Value) SampleOf(ServerReply sample) =>
        sample.Items is [var time, var text] && double.TryParse(text.Text, CultureInfo.InvariantCulture, out var value) ? (ScannedServer.NumberOf(time), value) : (-1, 0);

    /// <summary>Two whole numbers, such as counts, differ by more than rounding, however large they are.</summary>
    private static bool DifferByRounding((long Time, double Value) one, (long Time, double Value) other) =>
        one.Time == other.Time && !(double.IsInteger(one.Value) && double.IsInteger(other.Value))
        && Math.Abs(one.Value - other.Value) <= RuleTolerance * Math.Min(Math.Abs(one.Value), Math.Abs(other.Value));

    private static bool Has(ServerReply info, string field) => info.Items.Chunk(2).Any(pair => pair is [var name, { IsNull: false }] && name.ToString() == field);

    /// <summary>The retention, the policy for duplicates, and the labels.</summary>
    private static List<string> SettingsOf(ServerReply info, bool withPolicy)
    {
        var settings = new List<string>();
        for (var at = 0; at + 1 < info.Items.Length; at += 2)
        {
            var value = info.Items[at + 1];
            settings.AddRange(info.Items[at].ToString() switch
            {
                "retentionTime" => [value.ToString()],
                "duplicatePolicy" when withPolicy => [value.ToString()],
                "labels" => value.Items.SelectMany(static label => label.Items).Select(static word => Convert.ToHexString(word.Text ?? [])),
                _ => [],
            });
        }

        return settings;
    }
}
