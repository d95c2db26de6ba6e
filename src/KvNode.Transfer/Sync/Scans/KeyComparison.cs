using System.Globalization;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Json;
using KvNode.Commands.Types.Strings.HyperLogLogs;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>The result for one key.</summary>
/// <param name="Obstacle">Why nobody knows whether it is the same; null: it is known.</param>
internal sealed record Verdict(bool IsSame, string? Obstacle = null)
{
    public static Verdict Same { get; } = new(IsSame: true);

    public static Verdict Different { get; } = new(IsSame: false);

    /// <summary>Another look would not change it.</summary>
    public bool IsFinal { get; init; } = IsSame;
}

/// <summary>Compares one key at two servers: its type, its TTL and its value.</summary>
/// <remarks>Payloads are the fast proof that small values are equal. Only commands prove that values differ, because a payload also
/// shows the server's version, and fields that have expired.</remarks>
internal sealed class KeyComparison(ScannedServer first, ScannedServer second, string key)
{
    // Redis before 7.0 says how long a key will live, and the servers are not asked at the same moment.
    private const long TimeToleranceMs = 2000;

    public async Task<Verdict> RunAsync()
    {
        try
        {
            var (types, isSameTime, isLarge, isOtherLarge) = (AskBothAsync("TYPE", key), IsSameTimeAsync(), first.IsLargeAsync(key), second.IsLargeAsync(key));
            await Task.WhenAll(types, isSameTime, isLarge, isOtherLarge);
            var (one, other) = await types;
            var type = one.ToString();
            if (type != other.ToString() || !await isSameTime)
            {
                return Verdict.Different;
            }

            if (type is ModuleComparison.Filter or ModuleComparison.Series)
            {
                var values = new ModuleComparison(this, key);
                var isSame = type == ModuleComparison.Filter ? await values.IsSameFilterAsync() : await values.IsSameSeriesAsync();
                return isSame ? Verdict.Same : Verdict.Different;
            }

            var hasCommands = type == ValuePages.Json || ValuePages.LengthCommandOf(type) is not null;
            if (type == "none" || ((!hasCommands || !(await isLarge || await isOtherLarge)) && await HasSamePayloadAsync()))
            {
                return Verdict.Same;
            }

            return !hasCommands ? new Verdict(IsSame: false, $"its type is {type}") { IsFinal = true } : await HasSameValueAsync(type) ? Verdict.Same : Verdict.Different;
        }
        catch (KeyRefusedException e)
        {
            return new Verdict(IsSame: false, e.Message) { IsFinal = e.Code == "NOPERM" };
        }
    }

    /// <summary>Runs the same command about the key at both servers.</summary>
    /// <exception cref="KeyRefusedException">A reply is an error.</exception>
    public async Task<(ServerReply One, ServerReply Other)> AskBothAsync(params string[] words)
    {
        var (one, other) = await TryAskBothAsync(words);
        return (first.Accept(one, words[0]), second.Accept(other, words[0]));
    }

    /// <summary>The same strings and numbers in the same arrays.</summary>
    public static bool AreEqual(ServerReply one, ServerReply other) =>
        one.IsNull == other.IsNull && one.Text.AsSpan().SequenceEqual(other.Text) && one.Items.Length == other.Items.Length
        && one.Items.Zip(other.Items).All(static pair => AreEqual(pair.First, pair.Second));

    private static (IRdbCodec Codec, UInt128 Sum)? DigestOf(ServerReply dump) =>
        RdbPayload.TryOpen(dump.Text, out var value, RdbVersion.Newest) && !value.IsEmpty && DataType.CodecOf(value) is { } codec && codec.Digest(value) is { } sum
            ? (codec, sum)
            : null;

    /// <summary>A HyperLogLog has two forms, and PFCOUNT changes its header in Redis only.</summary>
    /// <returns>Null: the string is none.</returns>
    private static byte[]? RegistersOf(ReadOnlySpan<byte> value) =>
        HyperLogLog.IsOne(value) && new byte[HyperLogLog.Registers] is var registers && HyperLogLog.TryMerge(value, registers) ? registers : null;

    /// <summary>Servers write one score with more or fewer digits.</summary>
    private static bool IsSameScore(ServerReply one, ServerReply other) => AreEqual(one, other)
        || (double.TryParse(one.Text, CultureInfo.InvariantCulture, out var score)
            && double.TryParse(other.Text, CultureInfo.InvariantCulture, out var otherScore) && score == otherScore);

    private async Task<(ServerReply One, ServerReply Other)> TryAskBothAsync(params string[] words)
    {
        var (one, other) = (first.TryAskAsync(key, words), second.TryAskAsync(key, words));
        return (await one, await other);
    }

    private async Task<bool> IsSameTimeAsync()
    {
        if (await TryAskBothAsync("PEXPIRETIME", key) is ({ IsError: false } moment, { IsError: false } otherMoment))
        {
            return AreEqual(moment, otherMoment);
        }

        var (one, other) = await AskBothAsync("PTTL", key);
        var (ms, otherMs) = (ScannedServer.NumberOf(one), ScannedServer.NumberOf(other));
        return ms == otherMs || (Math.Min(ms, otherMs) >= 0 && Math.Abs(ms - otherMs) <= TimeToleranceMs);
    }

    private async Task<bool> HasSamePayloadAsync() =>
        await TryAskBothAsync("DUMP", key) is ({ Type: '$', Text: not null } one, { Type: '$', Text: not null } other)
        && (AreEqual(one, other) || (DigestOf(one) is { } digest && digest == DigestOf(other)));

    private async Task<bool> HasSameValueAsync(string type)
    {
        if (type == ValuePages.Json)
        {
            var (one, other) = await AskBothAsync("JSON.GET", key);
            return JsonComparison.AreSameDocument(one.Text, other.Text);
        }

        var (length, otherLength) = await AskBothAsync(ValuePages.LengthCommandOf(type)!, key);
        var isSameLength = AreEqual(length, otherLength);
        return type switch
        {
            "string" => await HasSameStringAsync(),
            "list" => isSameLength && await HasSameListAsync(),
            "stream" => isSameLength && await new StreamComparison(this, key).IsSameAsync(),

            // HLEN may count fields that have expired, so it proves nothing.
            "hash" => await HasSameElementsAsync(first, type) && await HasSameElementsAsync(second, type),
            _ => isSameLength && await HasSameElementsAsync(first, type),
        };
    }

    private async Task<bool> HasSameStringAsync()
    {
        for (var offset = 0L; ; offset += TransferLimits.ScanValueBytes)
        {
            var (one, other) = await AskBothAsync("GETRANGE", key, $"{offset}", $"{offset + TransferLimits.ScanValueBytes - 1}");
            var isLast = Math.Max(one.Text?.Length ?? 0, other.Text?.Length ?? 0) < TransferLimits.ScanValueBytes;
            if (isLast || !AreEqual(one, other))
            {
                return AreEqual(one, other)
                    || (isLast && offset == 0 && RegistersOf(one.Text) is { } registers && RegistersOf(other.Text) is { } others && registers.SequenceEqual(others));
            }
        }
    }

    private async Task<bool> HasSameListAsync()
    {
        for (var (offset, count) = (0L, ValuePages.FirstCount); ;)
        {
            var (one, other) = await AskBothAsync("LRANGE", key, $"{offset}", $"{offset + count - 1}");
            if (one.Items.Length < count || !AreEqual(one, other))
            {
                return AreEqual(one, other);
            }

            (offset, count) = (offset + count, ValuePages.CountAfter(count, one));
        }
    }

    /// <summary>Asks both servers for each element that one of them has.</summary>
    private async Task<bool> HasSameElementsAsync(ScannedServer walked, string type)
    {
        for (var pages = new ValuePages(walked, key, type); !pages.IsAtEnd;)
        {
            string[] names = [.. (await pages.ReadAsync()).Where((_, i) => type == "set" || i % 2 == 0)];
            if (names.Length > 0 && !await (type == "hash" ? HasSameFieldsAsync(names) : HasSameMembersAsync(type == "set" ? "SISMEMBER" : "ZSCORE", names)))
            {
                return false;
            }
        }

        return true;
    }

    private async Task<bool> HasSameMembersAsync(string command, string[] members) =>
        Array.TrueForAll(await Task.WhenAll(members.Select(member => AskBothAsync(command, key, member))), static pair => IsSameScore(pair.One, pair.Other));

    private async Task<bool> HasSameFieldsAsync(string[] fields)
    {
        var (values, times, otherTimes) = (AskBothAsync(["HMGET", key, .. fields]), first.FieldTimesAsync(key, fields), second.FieldTimesAsync(key, fields));
        await Task.WhenAll(values, times, otherTimes);
        var (one, other) = await values;
        return AreEqual(one, other) && (await times).Zip(await otherTimes).All(static pair => pair.First == pair.Second || Math.Max(pair.First, pair.Second) < 0);
    }
}
