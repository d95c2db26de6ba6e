using System.Text;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>The commands that repeat a series at another server.</summary>
/// <remarks>Redis has no command for the open bucket of a rule. So <c>TS.ALTER key LINKS bytes</c> follows each TS.CREATERULE: KvNode reads the bucket from it,
/// and a Redis takes it for a TS.ALTER without options. Each write of a destination is a command of its own, which replaces the result of the other server's rule.</remarks>
internal static class SeriesWords
{
    public static ReadOnlySpan<byte> NameOf(DuplicatePolicy policy) => policy switch
    {
        DuplicatePolicy.Last => "last"u8,
        DuplicatePolicy.First => "first"u8,
        DuplicatePolicy.Min => "min"u8,
        DuplicatePolicy.Max => "max"u8,
        DuplicatePolicy.Sum => "sum"u8,
        _ => "block"u8,
    };

    /// <returns>None for any other word.</returns>
    public static DuplicatePolicy ParsePolicy(ReadOnlySpan<byte> word)
    {
        var policy = DuplicatePolicy.Sum;
        while (policy > DuplicatePolicy.None && !Ascii.EqualsIgnoreCase(word, NameOf(policy)))
        {
            policy--;
        }

        return policy;
    }

    /// <summary>All options stand before the labels, because Redis takes the first word that looks like an option, also among these.</summary>
    /// <remarks>The command names each option, so the other server's settings do not matter. Only a payload from Redis can lack a policy for duplicates.</remarks>
    public static void WriteSettings(ICommandSink sink, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, in SeriesHead head, SeriesOptions options, ReadOnlySpan<byte> labels)
    {
        var hasPolicy = head.Policy != DuplicatePolicy.None;
        if (sink.Begin(name, (hasPolicy ? 13 : 11) + (2 * SeriesLabels.CountIn(labels)), labels.Length) is not { } command)
        {
            return;
        }

        command.Pair(key, "RETENTION"u8);
        command.Bulk(head.Retention);
        command.Bulk("CHUNK_SIZE"u8);
        command.Bulk(options.ChunkBytes);
        command.Pair("ENCODING"u8, options.IsUncompressed ? "UNCOMPRESSED"u8 : "COMPRESSED"u8);
        if (hasPolicy)
        {
            command.Pair("DUPLICATE_POLICY"u8, NameOf(head.Policy));
        }

        command.Bulk("IGNORE"u8);
        WriteSample(command, new Sample(options.IgnoredTime, options.IgnoredValue));
        command.Bulk("LABELS"u8);
        for (var each = new SeriesLabels(labels); each.MoveNext();)
        {
            command.Pair(each.Name, each.Value);
        }
    }

    public static void WriteAdd(ICommandSink? sink, ReadOnlySpan<byte> key, Sample sample, DuplicatePolicy policy)
    {
        if (sink?.Begin("TS.ADD"u8, 5) is { } command)
        {
            command.Bulk(key);
            WriteSample(command, sample);
            command.Pair("ON_DUPLICATE"u8, NameOf(policy));
        }
    }

    public static void WriteSamples(ICommandSink sink, ReadOnlySpan<byte> key, ReadOnlySpan<Sample> samples)
    {
        if (!samples.IsEmpty && sink.Begin("TS.MADD"u8, 3 * samples.Length, (long)samples.Length * key.Length) is { } command)
        {
            foreach (var sample in samples)
            {
                command.Bulk(key);
                WriteSample(command, sample);
            }
        }
    }

    public static void WriteDelete(ICommandSink? sink, ReadOnlySpan<byte> key, long from, long to) =>
        sink?.Write("TS.DEL"u8, key, from, CommandNumbers.Text(to, stackalloc byte[CommandNumbers.TextBytesMax]));

    public static void WriteRule(ICommandSink? sink, ReadOnlySpan<byte> source, ReadOnlySpan<byte> destination, Bucketing buckets)
    {
        if (sink?.Begin("TS.CREATERULE"u8, 6, destination.Length) is { } command)
        {
            command.Pair(source, destination);
            command.Pair("AGGREGATION"u8, Bucketing.NameOf(buckets.Kind));
            command.Bulk(buckets.Duration);
            command.Bulk(buckets.Alignment);
        }
    }

    public static void WriteRuleRemoval(ICommandSink? sink, ReadOnlySpan<byte> source, ReadOnlySpan<byte> destination) => sink?.Write("TS.DELETERULE"u8, source, destination);

    public static void WriteLinks(ICommandSink? sink, ReadOnlySpan<byte> key, ReadOnlySpan<byte> links) => sink?.Write("TS.ALTER"u8, key, "LINKS"u8, links);

    private static void WriteSample(RespWriter command, Sample sample)
    {
        Span<byte> text = stackalloc byte[ShortDouble.BytesMax];
        command.Bulk(sample.Time);
        command.Bulk(sample.IsNumber ? text[..ShortDouble.Write(sample.Value, text)] : "nan"u8);
    }
}
