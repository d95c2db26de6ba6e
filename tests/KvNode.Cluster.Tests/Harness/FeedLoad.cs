using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Runs cases of <see cref="WriteRowCases"/> in random order: alone, in transactions and in scripts. The copies must be exact after each.</summary>
internal sealed partial class FeedLoad : IDisposable
{
    public const string Prefix = "{foo}:";

    private static readonly string[] Setup = ["PDEL [a-z]", .. WriteRowCases.Keys.Split([';', '\n'], StringSplitOptions.TrimEntries).Where(static command => !IsFlush(command))];

    private static readonly string[] ShortLives = ["PEXPIRE s 1", "PEXPIRE l 2", "PEXPIRE x 5", "SET t 1 PX 1", "HPEXPIRE h 1 FIELDS 1 b", "HPEXPIRE h 2 FIELDS 2 a b"];

    private readonly RetryingClient _client;
    private readonly Random _random;
    private readonly string[] _cases;
    private readonly FeedCopy[] _copies;
    private readonly Task _task;
    private volatile int _done;
    private volatile bool _stops;

    public FeedLoad(Func<IEnumerable<ClusterNode>> nodes, Random random, IEnumerable<string> cases, params FeedCopy[] copies)
    {
        (_client, _random, _cases, _copies) = (new RetryingClient(nodes), new Random(random.Next()), [.. cases], copies);
        _random.Shuffle(_cases);
        _task = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>The cases that neither reset a feed nor make another one, whose stream no feed reports.</summary>
    public static IEnumerable<string> Cases =>
        WriteRowCases.All.Concat(WriteRowCases.OfJson).Where(static line => !IsFlush(line) && !line.Contains("FEED", StringComparison.Ordinal));

    /// <summary>These also need no second server or database, and stop no move of slots.</summary>
    public static IEnumerable<string> PlainCases => Cases.Where(static line => !NotPlain().IsMatch(line));

    public static bool IsFlush(string line) => line.Split(' ')[0] is "FLUSHALL" or "FLUSHDB" or "SWAPDB";

    public void WaitForProgress() => WaitFor(_done + 5);

    public void WaitForAllCases() => WaitFor(_cases.Length);

    public void StopAndCheck()
    {
        WaitForProgress();
        _stops = true;
        _task.GetAwaiter().GetResult();
    }

    public void Dispose()
    {
        _stops = true;
        _client.Dispose();
    }

    /// <summary>Finds the start of each word of one letter, and of a pattern. <c>f</c> names a function.</summary>
    [GeneratedRegex(@"(?<=[ '<])(?=(?:[a-eg-z]|\[[a-z-]+\])(?:[ '>]|$))", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex KeyStart();

    [GeneratedRegex("<other>|SLOTS|FUNCTION|^MOVE| DB ", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex NotPlain();

    /// <summary>Each wait of the task has its own timeout.</summary>
    private void WaitFor(int cases)
    {
        while (_done < cases && !_task.IsCompleted)
        {
            Thread.Sleep(10);
        }

        if (_task.IsCompleted)
        {
            _task.GetAwaiter().GetResult();
        }
    }

    private void Run()
    {
        for (; !_stops; _done++)
        {
            Assert.DoesNotContain(InTransaction(Setup).Items!, static reply => reply.IsError);
            FeedCopy.RequireExact("the setup", _copies);
            foreach (var command in _cases[_done % _cases.Length].Split("; "))
            {
                _ = _client.Call(Words(command));
                FeedCopy.RequireExact(command, _copies);
            }

            // These meet keys of any type, and keys that are about to expire. So some of them fail.
            var life = ShortLives[_random.Next(ShortLives.Length)];
            string[] commands = [.. _random.GetItems(_cases, 3).SelectMany(static line => line.Split("; "))];
            _ = _client.Call(Words(life));
            var reply = _random.Next(2) == 0 ? InTransaction(commands) : InScript(commands);
            FeedCopy.RequireExact($"{life}, and {string.Join("; ", commands)} with the reply {reply}", _copies);
        }
    }

    private RespValue InTransaction(string[] commands) => _client.Pipeline([["MULTI"], .. commands.Select(Words), ["EXEC"]])[^1];

    private RespValue InScript(string[] commands)
    {
        const string Script = "local at = 1 while ARGV[at] do redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) at = at + ARGV[at] + 1 end";
        return _client.Require(["EVAL", Script, 1, Prefix, .. commands.Select(Words).SelectMany(static words => words.Prepend(words.Length))]);
    }

    private RespArgument[] Words(string command) =>
    [
        .. KeyStart().Replace(command, Prefix).Split(' ').Select(RespArgument (word) => word switch
        {
            "<slot>" => _client.Require("SLOTSHASHKEY", Prefix)[0].Text,
            "<last>" => _client.Call("XINFO", "STREAM", $"{Prefix}x").Field("last-generated-id")?.Text ?? "1-1",
            "<none>" => _client.Require("FUNCTION", "DUMP").Bytes!,
            ['<', .. var key, '>'] => _client.Require("DUMP", key).Bytes ?? [],
            _ => Regex.Unescape(word),
        }),
    ];
}
