using KvNode.Commands.Table.Values;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Writes the commands that make one series at another server.</summary>
/// <remarks>IGNORE and the links come behind the samples, which would otherwise be dropped or aggregated again.</remarks>
internal sealed class SeriesRewrite(ICommandSink sink, byte[] key, SeriesHead head, SeriesOptions options, byte[]? labels)
{
    // One TS.MADD repeats its key for each sample, up to so many bytes.
    private const int RepeatedKeyBytesMax = 64 * 1024;

    public void Begin() => SeriesWords.WriteSettings(sink, "TS.CREATE"u8, key, head, options with { IgnoredTime = 0, IgnoredValue = 0 }, labels);

    /// <summary>Takes the next samples, and leaves out those beyond the retention.</summary>
    public void Add(ReadOnlySpan<Sample> samples)
    {
        var most = 1 + (RepeatedKeyBytesMax / (1 + key.Length));
        for (var at = SampleCursor.CountBefore(samples, head.Cutoff); at < samples.Length; at += most)
        {
            SeriesWords.WriteSamples(sink, key, samples.Slice(at, Math.Min(most, samples.Length - at)));
        }
    }

    /// <param name="links">Empty: the series has none.</param>
    public void End(byte[] links)
    {
        if (options.Ignores)
        {
            SeriesWords.WriteSettings(sink, "TS.ALTER"u8, key, head, options, labels);
        }

        if (links.Length == 0)
        {
            return;
        }

        if (sink.Links is { } pending)
        {
            pending.Add(DataType.Of(SeriesType.Tag), key, links);
        }
        else
        {
            SeriesWords.WriteLinks(sink, key, links);
        }
    }
}
