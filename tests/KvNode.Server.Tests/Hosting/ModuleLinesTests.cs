using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The settings of modules in a redis.conf.</summary>
public sealed class ModuleLinesTests : IDisposable
{
    private const string Series = "loadmodule /opt/redistimeseries.so";

    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("TS-Duplicate-Policy LAST\r\nts-compaction-policy \"avg:10m:0m\"", "ts-compaction-policy=avg:10m:0d ts-duplicate-policy=last")]
    [InlineData("ts-compaction-policy avg:1s:0\nts-compaction-policy \"\"", "ts-compaction-policy=")]
    [InlineData($"{Series} retention_policy 20 NUM_THREADS 3 COMPACTION_POLICY max:1M:1h;min:1s:0", "ts-compaction-policy=max:1M:1h;min:1s:0d ts-retention-policy=20")]
    [InlineData($"{Series} IGNORE_MAX_TIME_DIFF 3 IGNORE_MAX_VAL_DIFF 2 CHUNK_SIZE_BYTES 64", "ts-chunk-size-bytes=64 ts-ignore-max-time-diff=3 ts-ignore-max-val-diff=2.000000")]
    [InlineData($"{Series} ENCODING uncompressed CHUNK_TYPE compressed DUPLICATE_POLICY min DUPLICATE_POLICY max", "ts-duplicate-policy=min ts-encoding=uncompressed")]
    [InlineData($"ts-retention-policy 5\n{Series} RETENTION_POLICY 20", "ts-retention-policy=5")]
    [InlineData($"{Series} RETENTION_POLICY 20\nts-retention-policy 5", "ts-retention-policy=5")]
    [InlineData("loadmodule redisbloom.so INITIAL_SIZE 3 ERROR_RATE 0.1 CF_MAX_EXPANSIONS 9 INITIAL_SIZE 4", "bf-error-rate=0.1 bf-initial-size=4")]
    [InlineData($"{Series} LIBMR_PROTOCOL INTERNAL RETENTION_POLICY 20\nts-libmr-protocol GEARS", "ts-retention-policy=20")]
    [InlineData("ts-num-threads 3\ncf-bucket-size 2", "")]
    public void LinesAndWordsBecomeSettingsOfTheCluster(string text, string settings)
    {
        var options = _folder.Options(text);
        Assert.Equal(settings, string.Join(' ', options.Wanted.Values.Select(static pair => $"{pair.Key}={pair.Value}").Order(StringComparer.Ordinal)));
        Assert.DoesNotContain(options.Warnings, static warning => warning.Contains("no effect", StringComparison.Ordinal));
    }

    /// <summary>Release 1.4.0 starts with each of these lines.</summary>
    [Theory]
    [InlineData("ts-retention-policy 1d", "ts-retention-policy has no effect: argument couldn't be parsed")]
    [InlineData("ts-retention-policy", "ts-retention-policy has no effect")]
    [InlineData("ts-duplicate-policy lats", "Did you mean 'last'")]
    [InlineData("ts-retension-policy 5", "Did you mean 'ts-retention-policy'")]
    [InlineData($"{Series} COMPACTION_POLICY avg:1s", "COMPACTION_POLICY has no effect: Invalid compaction policy")]
    [InlineData($"{Series} DUPLICATE_POLICY", "it needs a value")]
    [InlineData($"{Series} NUM_THREADS 3 RETENTION 5", "word 3 after redistimeseries.so has no effect: it is no setting")]
    public void AWrongOneGetsAWarningAndBeginsNoCluster(string line, string warning)
    {
        var options = _folder.Options(line);
        Assert.Empty(options.Wanted.Values);
        Assert.NotNull(options.Objection);
        Assert.Contains(options.Warnings, each => each.Contains(warning, StringComparison.Ordinal));
    }
}
