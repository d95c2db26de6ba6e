using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>A reader's copy of a prefix. It looks at a key only when the feed names it, so a missing entry leaves a difference.</summary>
internal sealed class FeedCopy(Func<IEnumerable<ClusterNode>> nodes, string feed, string prefix) : IDisposable
{
    /// <summary>Small, so that pages and replies end inside steps.</summary>
    private const int Count = 5;

    /// <summary>A consumer that polls in vain changes only its <c>seen-time</c>, which is no write of the key.</summary>
    private const string Content = """
        local function content(key)
            local type = redis.call('TYPE', key).ok
            if type ~= 'stream' then return redis.call(type == 'string' and 'GET' or type == 'ReJSON-RL' and 'JSON.GET' or 'DUMP', key) end
            return (cjson.encode(redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)):gsub('"seen%-time",[^,]*', ''))
        end
        """;

    private readonly RetryingClient _reader = new(nodes);
    private readonly RetryingClient _keys = new(nodes);
    private readonly Dictionary<string, string> _lines = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _seen = new(StringComparer.Ordinal);
    private readonly HashSet<string> _keysOfStep = new(StringComparer.Ordinal);
    private string? _position;
    private long _left;

    /// <summary>A step of all clocks moves each expiry time without an entry. The copy then compares only whether a key has one.</summary>
    public bool AllowsClockSteps { get; init; }

    /// <summary>How often the reader had to list the keys.</summary>
    public int Listings { get; private set; }

    /// <summary>Counts the entries with this <c>op</c>, or the errors <c>FEEDGAP</c>.</summary>
    public int Seen(string op) => _seen.GetValueOrDefault(op);

    /// <summary>Reads to the end of the feeds, until the copies together equal the keys. A key may expire or move in between.</summary>
    public static void RequireExact(string after, params FeedCopy[] copies)
    {
        string[] copied = [], stored = [];
        var isExact = SpinWait.SpinUntil(
            () =>
            {
                Array.ForEach(copies, static copy => copy.CatchUp());
                copied = [.. copies.SelectMany(static copy => copy._lines.Values).Order(StringComparer.Ordinal)];
                stored = [.. copies[0].ReadKeys().Order(StringComparer.Ordinal)];
                return copied.SequenceEqual(stored, StringComparer.Ordinal);
            },
            TimeSpan.FromSeconds(60));
        Assert.True(isExact, $"After {after} only the copy has\n{Only(copied, stored)}\nand only the cluster has\n{Only(stored, copied)}");

        static string Only(string[] some, string[] others) => string.Join('\n', some.Except(others, StringComparer.Ordinal));
    }

    public void CatchUp()
    {
        while (true)
        {
            _position ??= List();
            var reply = _reader.Call("XREAD", "COUNT", Count + _left, "STREAMS", feed, _position);
            if (reply.IsNull)
            {
                Assert.True(_left == 0, $"the feed ends inside a step, at {_position}");
                return;
            }

            if (reply.IsError)
            {
                Assert.StartsWith("FEEDGAP ", reply.Text, StringComparison.Ordinal);
                (_seen["FEEDGAP"], _position) = (Seen("FEEDGAP") + 1, null);
                continue;
            }

            foreach (var entry in reply[0][1].Items!.TakeWhile(_ => _position is not null))
            {
                Apply(entry[0].Text, entry[1]);
            }
        }
    }

    public void Dispose()
    {
        _reader.Dispose();
        _keys.Dispose();
    }

    private string Line(string key, RespValue type, RespValue? expiry, RespValue content)
    {
        var time = expiry?.Text ?? "-1";
        return $"{key} {type.Text} {(AllowsClockSteps && time != "-1" ? "expires" : time)} {content}";
    }

    /// <returns>The position of the first page.</returns>
    private string List()
    {
        (Listings, _left) = (Listings + 1, 0);
        _lines.Clear();
        while (true)
        {
            _ = _reader.Require("FEED", "CREATE", feed, prefix, "VALUES");
            var first = _reader.Call("FEED", "LIST", feed, "COUNT", Count);
            var page = first;
            for (; !page.IsError && page[1].Items is [.., var last] keys; page = _reader.Call("FEED", "LIST", feed, "AFTER", last.Field("key")!.Text))
            {
                Array.ForEach(keys, Put);
            }

            if (!page.IsError)
            {
                return first[0].Text;
            }

            // A move of the stream's slot has ended the feed.
            Assert.Equal("ERR no such feed", page.Text);
            _lines.Clear();
        }
    }

    private void Apply(string id, RespValue fields)
    {
        var (op, left) = (fields.Field("op")!.Text, fields.Field("left")!.Integer);
        Assert.True(_left == 0 || left == _left - 1, $"{id} {fields} follows left {_left}");
        if (_left == 0)
        {
            _keysOfStep.Clear();
        }

        (_seen[op], _position, _left) = (Seen(op) + 1, id, left);
        if (op is "reset" or "end")
        {
            _position = null;
            return;
        }

        var key = fields.Field("key")!.Text;
        Assert.True(op == "expired" || _keysOfStep.Add(key), $"{id} {fields} is the key's second entry of its step");
        _ = _lines.Remove(key);
        if (op == "put")
        {
            Put(fields);
        }
    }

    private void Put(RespValue fields)
    {
        var key = fields.Field("key")!.Text;
        _lines[key] = Line(key, fields.Field("type")!, fields.Field("pxat"), fields.Field("value") ?? ContentOf(key, fields.Field("type")!.Text));
    }

    private RespValue ContentOf(string key, string type) =>
        type == "stream" ? _keys.Require("EVAL_RO", Content + " return content(KEYS[1])", 1, key) : _keys.Require("DUMP", key);

    private IEnumerable<string> ReadKeys()
    {
        const string Script = $$"""
            {{Content}}
            local all = redis.call('KEYS', KEYS[1] .. '*')
            for i, key in ipairs(all) do
                all[i] = {key, redis.call('TYPE', key).ok, redis.call('PEXPIRETIME', key), content(key)}
            end
            return all
            """;
        return _keys.Require("EVAL_RO", Script, 1, prefix).Items!.Select(key => Line(key[0].Text, key[1], key[2], key[3]));
    }
}
