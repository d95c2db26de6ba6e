namespace KvNode.Server.Tests;

/// <summary>Hashes whose fields expire, in two databases, as plainly as possible. It makes random commands and knows their replies.</summary>
internal sealed class FieldModel
{
    private const int Keys = 4;
    private const int Fields = 6;

    private Dictionary<string, Hash> _here = [];
    private Dictionary<string, Hash> _other = [];

    public long NowMs { get; set; } = 1000;

    /// <returns>A write, and its reply; null: any.</returns>
    public (string Line, string? Reply) Write(Random random)
    {
        Expire();
        var (key, field, lifeMs) = ($"k{random.Next(Keys)}", $"f{random.Next(Fields)}", random.Next(120));
        var hash = _here.TryGetValue(key, out var found) ? found : _here[key] = new Hash();
        var isThere = hash.Fields.TryGetValue(field, out var old);
        switch (random.Next(14))
        {
            case 0:
                hash.Fields[field] = (1, 0);
                return ($"HSET {key} {field} 1", Number(isThere ? 0 : 1));
            case 1 or 2 or 3 or 4 or 5:
                hash.Fields[field] = (2, NowMs + lifeMs);
                return ($"HSETEX {key} PX {lifeMs} FIELDS 1 {field} 2", Number(1));
            case 6 or 7:
                _ = isThere && (hash.Fields[field] = (old.Value, NowMs + lifeMs)) != default;
                return ($"HPEXPIRE {key} {lifeMs} FIELDS 1 {field}", "*1\r\n" + Number(!isThere ? -2 : lifeMs == 0 ? 2 : 1));
            case 8:
                _ = isThere && (hash.Fields[field] = (old.Value, 0)) != default;
                return ($"HPERSIST {key} FIELDS 1 {field}", "*1\r\n" + Number(!isThere ? -2 : old.TimeMs == 0 ? -1 : 1));
            case 9:
                hash.Fields[field] = (old.Value + 1, old.TimeMs);
                return ($"HINCRBY {key} {field} 1", Number(old.Value + 1));
            case 10 or 11:
                return ($"HDEL {key} {field}", Number(hash.Fields.Remove(field) ? 1 : 0));
            default:
                Expire();
                return (WriteKey(key, $"k{(key[1] - '0' + random.Next(1, Keys)) % Keys}", lifeMs, random), null);
        }
    }

    /// <returns>Reads, and their replies.</returns>
    public (string Line, string Reply)[] Reads(Random random)
    {
        Expire();
        var key = $"k{random.Next(Keys)}";
        var hash = _here.GetValueOrDefault(key) ?? new Hash();
        var names = Enumerable.Range(0, Fields).Select(static number => $"f{number}").ToArray();
        var all = Texts([.. hash.Fields.SelectMany(static field => (string[])[field.Key, $"{field.Value.Value}"])]);
        var times = names.Select(name => Number(!hash.Fields.TryGetValue(name, out var field) ? -2 : field.TimeMs == 0 ? -1 : field.TimeMs));
        return
        [
            ($"HGETALL {key}", all),
            ($"HSCAN {key} 0", "*2\r\n$1\r\n0\r\n" + all),
            ($"HRANDFIELD {key} 99 WITHVALUES", all),
            ($"HLEN {key}", Number(hash.Fields.Count)),
            ($"HPEXPIRETIME {key} FIELDS {Fields} {string.Join(' ', names)}", $"*{Fields}\r\n{string.Concat(times)}"),
            ($"PEXPIRETIME {key}", Number(hash.Fields.Count == 0 ? -2 : hash.TimeMs == 0 ? -1 : hash.TimeMs)),
            ("KEYS *", Texts([.. _here.Keys.Order(StringComparer.Ordinal)])),
            ("DBSIZE", Number(_here.Count)),
        ];
    }

    private static string Number(long number) => $":{number}\r\n";

    private static string Texts(string[] texts) => $"*{texts.Length}\r\n{string.Concat(texts.Select(static text => $"${text.Length}\r\n{text}\r\n"))}";

    private string WriteKey(string key, string target, int lifeMs, Random random)
    {
        var isThere = _here.TryGetValue(key, out var hash);
        hash ??= new Hash();
        switch (random.Next(8))
        {
            case 0:
                hash.TimeMs = NowMs + lifeMs;
                return $"PEXPIRE {key} {lifeMs}";
            case 1:
                hash.TimeMs = 0;
                return $"PERSIST {key}";
            case 2:
                _ = _here.Remove(key) && (_here[target] = hash) is not null;
                return $"RENAME {key} {target}";
            case 3:
                _ = isThere && (_here[target] = hash with { Fields = new(hash.Fields, StringComparer.Ordinal) }) is not null;
                return $"COPY {key} {target} REPLACE";
            case 4:
                _ = isThere && (_here[target] = new Hash { Fields = new(hash.Fields, StringComparer.Ordinal) }) is not null;
                return $"EVAL return(redis.call('RESTORE',ARGV[2],0,redis.call('DUMP',ARGV[1]),'REPLACE')) 0 {key} {target}";
            case 5:
                _ = isThere && _other.TryAdd(key, hash) && _here.Remove(key);
                return $"MOVE {key} 1";
            case 6:
                (_here, _other) = (_other, _here);
                return "SWAPDB 0 1";
            default:
                _ = _here.Remove(key);
                return $"DEL {key}";
        }
    }

    private void Expire()
    {
        foreach (var database in (Dictionary<string, Hash>[])[_here, _other])
        {
            foreach (var (key, hash) in database.ToArray())
            {
                Array.ForEach([.. hash.Fields.Where(field => IsDue(field.Value.TimeMs))], field => hash.Fields.Remove(field.Key));
                _ = (hash.Fields.Count == 0 || IsDue(hash.TimeMs)) && database.Remove(key);
            }
        }
    }

    private bool IsDue(long timeMs) => timeMs != 0 && timeMs <= NowMs;

    private sealed record Hash
    {
        public SortedDictionary<string, (long Value, long TimeMs)> Fields { get; init; } = new(StringComparer.Ordinal);

        public long TimeMs { get; set; }
    }
}
