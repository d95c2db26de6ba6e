using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Both large sizes have about a megabyte.</summary>
internal enum ValueSize
{
    Small,
    ManyItems,
    LongItems,
}

internal enum Observer
{
    None,
    Index,
    Feed,
}

/// <summary>A small node that is set up for one case of <see cref="RowCases"/> after another.</summary>
internal sealed partial class RowRig : IDisposable
{
    private const string Enlarge = """
        local c, items, words = redis.call, tonumber(ARGV[1]), {}
        for i = 1, ARGV[2] / 5 do words[i] = 1000 + i % 2000 end
        local text = table.concat(words, ' ')
        for _, key in ipairs(KEYS) do
          local kind, texts = c('TYPE', key).ok, {}
          for i = 1, items do
            if kind == 'hash' then c('HSET', key, i, text)
            elseif kind == 'list' then c('RPUSH', key, ('0'):rep(#text) .. i)
            elseif kind == 'set' then c('SADD', key, i .. text)
            elseif kind == 'zset' and key == 'p' then c('GEOADD', key, 13 + i / 1e5, 38, i .. text)
            elseif kind == 'zset' then c('ZADD', key, 3 + i, i .. text)
            elseif kind == 'stream' then c('XADD', key, '*', 'f', text)
            elseif kind == 'MBbloom--' then c('BF.ADD', key, i .. text)
            elseif kind == 'TSDB-TYPE' then c('TS.ADD', key, 1 + i, i / 7)
            elseif kind == 'ReJSON-RL' then texts[i] = '"' .. text .. '"' end
          end
          if kind == 'string' and key == 's' then c('SET', key, text:rep(items)) end
          if #texts > 0 then c('JSON.ARRAPPEND', key, '$', '[' .. table.concat(texts, ',') .. ']') end
        end
        """;

    private readonly TempDirectory _directory = new("rows");
    private readonly NodeProcess _target;
    private readonly RowWords _words;

    public RowRig()
    {
        Node = SmallNode.Start(_directory.Sub("node"), "--durability", "low");
        _target = NodeProcess.Start(_directory.Sub("target"), "--durability", "low");
        Client = Node.Connect(SmallNode.Patience);
        _words = new RowWords(Client);
    }

    public NodeProcess Node { get; }

    public RespClient Client { get; }

    public void Dispose()
    {
        Client.Dispose();
        Node.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    /// <returns>The command that the case tries.</returns>
    public RespArgument[] Prepare(string line, ValueSize size, Observer observer)
    {
        Clear();
        var commands = line.Replace("<other>", $"127.0.0.1 {_target.Port}", StringComparison.Ordinal).Split("; ");
        Run([.. WriteRowCases.Keys.Split([';', '\n'], StringSplitOptions.TrimEntries), .. commands[..^1]]);
        var (items, itemBytes) = size == ValueSize.ManyItems ? (4000, 250) : (4, 250_000);
        if (size != ValueSize.Small)
        {
            // A query names no key.
            var named = line.StartsWith("FT.", StringComparison.Ordinal) ? ["h"] : line.Split([' ', ';', '<', '>', '\'']);
            RespArgument[] keys = [.. named.Where(static word => word.Length == 1).Distinct(StringComparer.Ordinal)];
            Assert.True(Client.Call(["EVAL", Enlarge, keys.Length, .. keys, items, itemBytes]).IsNull);
        }

        if (observer == Observer.Index)
        {
            Run("FT.CREATE hashes SCHEMA a NUMERIC b TAG 1 TEXT", "FT.CREATE documents ON JSON SCHEMA $[2] AS word TEXT $[4][0] AS text TEXT");
            Assert.True(SpinWait.SpinUntil(() => !IsIndexing("hashes") && !IsIndexing("documents"), SmallNode.Patience));
        }
        else if (observer == Observer.Feed)
        {
            Assert.Equal("+OK", Client.Text("FEED", "CREATE", "all", "", "VALUES"));
        }

        var any = new string('w', size == ValueSize.Small ? 1 : itemBytes);
        var more = Enumerable.Range(0, size == ValueSize.Small ? 0 : items).Select(i => $"*{i}{any}");
        var last = BlockingTimeout().Replace(commands[^1], "0.001").Replace(RowCases.AnyWord, any, StringComparison.Ordinal);
        return _words.Of(last.Replace(RowCases.MoreWords, string.Join(' ', more), StringComparison.Ordinal).TrimEnd());
    }

    [GeneratedRegex(@"(?<=^B.MPOP )1|(?<=^B(.POP|LMOVE).* )1$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex BlockingTimeout();

    private bool IsIndexing(string index) => Client.Call("FT.INFO", index).Field("indexing")!.Text != "0";

    private void Clear()
    {
        // FLUSHALL keeps feeds, and SWAPDB may have moved their streams.
        foreach (var database in (string[])["1", "0"])
        {
            _ = SmallNode.Pipeline(Client, [["SELECT", database], ["FEED", "DROP", "all"], ["FEED", "DROP", "feed"]]);
            Run([.. Client.Call("FT._LIST").Texts().Select(static index => $"FT.DROPINDEX {index}")]);
        }

        Run("FUNCTION FLUSH", "SCRIPT FLUSH", "CONFIG SET maxmemory-policy noeviction");
        using var target = _target.Connect(SmallNode.Patience);
        _ = target.Call("FLUSHALL");
    }

    private void Run(params string[] commands) => Assert.Empty(SmallNode.Pipeline(Client, commands.Select(_words.Of).ToList()));
}
