using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Brings single keys of a source to a target: by DUMP, or page by page if a value is large or the source gives no payload.</summary>
internal sealed class ScanCopy(ScannedServer source, ISyncTarget target, SyncCopy copy, SyncRules rules, SyncRefusals refusals, SyncProgress progress) : IDisposable
{
    private const long NoKey = -2;

    private readonly PayloadFile _file = new();

    /// <summary>Keys that SCAN has named, and that were gone when their turn came.</summary>
    public long Vanished { get; private set; }

    public void Dispose() => _file.Dispose();

    /// <param name="payload">Of FUNCTION DUMP.</param>
    public void AddLibraries(byte[] payload) => copy.AddAll(_file.OpenLibraries(payload));

    /// <exception cref="SyncException">The key cannot be copied, and is not to be left out.</exception>
    public async Task AddAsync(int database, string key)
    {
        var name = Encoding.Latin1.GetBytes(key);
        if (!rules.Keys.Has(name))
        {
            progress.KeysLeftOut++;
            return;
        }

        var type = "key";
        try
        {
            var (size, time) = (source.IsLargeAsync(key), ExpireAtAsync(key));
            await Task.WhenAll(size, time);
            var (isLarge, expireAtMs) = (await size, await time);
            var problem = isLarge ? "" : await TryAddPayloadAsync(database, key, expireAtMs);
            if (problem is null)
            {
                return;
            }

            type = (await source.AskAsync(key, "TYPE", key)).ToString();
            if (type == "none")
            {
                Vanished++;
            }
            else if (ValuePages.Reads(type))
            {
                await AddPagesAsync(new Place(rules.DatabaseOf(database, target), Encoding.Latin1.GetString(rules.Keys.NameOf(name))), key, type);
            }
            else if ((isLarge ? await TryAddPayloadAsync(database, key, expireAtMs) : problem) is { } reason)
            {
                refusals.Add(type, $"{KeyText.Show(name)}: {reason}");
            }
        }
        catch (KeyRefusedException e) when (e.Code is "NOPERM" or "ERR")
        {
            refusals.Add(type, $"{KeyText.Show(name)}: {e.Message}");
        }
        catch (Exception e) when (e is KeyRefusedException or RdbFormatException)
        {
            var advice = e is KeyRefusedException { Code: "MOVED" or "ASK" } ? "; its slot is moving, so copy again after that migration" : "";
            throw new SyncException($"{KeyText.Show(name)}: {e.Message}{advice}");
        }
    }

    /// <returns>Why no payload brings the key; null: it is copied, or gone.</returns>
    private async Task<string?> TryAddPayloadAsync(int database, string key, long expireAtMs)
    {
        var payload = await source.TryAskAsync(key, "DUMP", key);
        if (expireAtMs == NoKey || payload.IsNull)
        {
            Vanished++;
            return null;
        }

        if (payload.IsError || payload.Text is not { } bytes || !PayloadFile.Reads(bytes) || PayloadFile.IsOtherVersion(bytes))
        {
            return payload.IsError ? $"{source} refuses DUMP: {ScannedServer.TextOf(payload)}" : "its payload is in a form that is not known";
        }

        progress.Bytes += bytes.Length;
        copy.AddAll(_file.OpenKey(database, Encoding.Latin1.GetBytes(key), expireAtMs, bytes));
        return null;
    }

    /// <returns>-1: never; or <see cref="NoKey"/>.</returns>
    private async Task<long> ExpireAtAsync(string key)
    {
        if (await source.TryAskAsync(key, "PEXPIRETIME", key) is { IsError: false } moment)
        {
            return ScannedServer.NumberOf(moment);
        }

        var ms = ScannedServer.NumberOf(await source.AskAsync(key, "PTTL", key));
        return ms < 0 ? ms : ms + source.AskedAtMs;
    }

    private async Task AddPagesAsync(Place place, string key, string type)
    {
        Write(place, "DEL");
        try
        {
            for (var pages = new ValuePages(source, key, type); !pages.IsAtEnd;)
            {
                var words = await pages.ReadAsync();
                progress.Bytes += words.Sum(static word => (long)word.Length);
                if (words.Length > 0 && type == "hash")
                {
                    AddFields(place, words, await source.FieldTimesAsync(key, [.. words.Where(static (_, i) => i % 2 == 0)]));
                }
                else if (words is [var document] && type == ValuePages.Json)
                {
                    Write(place, "JSON.SET", "$", document);
                }
                else if (words.Length > 0)
                {
                    // ZSCAN gives a member before its score, and ZADD takes it behind.
                    Write(place, type switch { "string" => "APPEND", "list" => "RPUSH", "set" => "SADD", _ => "ZADD" },
                        type == "zset" ? [.. words.Select((_, i) => words[i ^ 1])] : words);
                }
            }

            // A key whose time passes between two pages would come back, so its time comes last.
            var expireAtMs = await ExpireAtAsync(key);
            if (expireAtMs != -1)
            {
                Write(place, "PEXPIREAT", $"{Math.Max(1, expireAtMs)}");
            }

            Vanished += expireAtMs == NoKey ? 1 : 0;
            progress.Keys += expireAtMs == NoKey ? 0 : 1;
        }
        catch (KeyRefusedException)
        {
            Write(place, "DEL");
            throw;
        }
    }

    private void AddFields(Place place, string[] words, long[] times)
    {
        if (!target.HasFieldTimes && Array.Exists(times, static time => time >= 0))
        {
            throw new KeyRefusedException("its fields expire, and the target has no HPEXPIREAT", code: "ERR");
        }

        if (words.Where((_, i) => times[i / 2] != NoKey).ToArray() is { Length: > 0 } living)
        {
            Write(place, "HSET", living);
        }

        foreach (var fields in words.Where((_, i) => i % 2 == 0).Zip(times).Where(static field => field.Second >= 0)
            .GroupBy(static field => field.Second, static field => field.First))
        {
            Write(place, "HPEXPIREAT", [$"{fields.Key}", "FIELDS", $"{fields.Count()}", .. fields]);
        }
    }

    private void Write(Place place, string command, params string[] arguments)
    {
        var words = Array.ConvertAll<string, byte[]>([command, place.Key, .. arguments], Encoding.Latin1.GetBytes);
        target.Begin(place.Database, ClusterSlots.Of(words[1]), long.MaxValue).Command(words);
        copy.CommitIfFull();
    }

    /// <summary>A key as the target calls it.</summary>
    private readonly record struct Place(int Database, string Key);
}
