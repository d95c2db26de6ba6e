using System.Diagnostics;
using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Storage;
using KvNode.Transfer.Sync.Scans;

namespace KvNode.Transfer.Sync.Tools;

/// <summary>
/// <c>kvnode compare A B</c>: finds the keys and functions that differ between two running servers or Redis Clusters, and says them, one a line. It asks
/// in pages, so its memory does not grow with the servers.
/// </summary>
/// <remarks>The servers may be in use. So a key that differs is looked at again a few times before it is said.</remarks>
internal sealed class CompareTool(ScannedServer first, ScannedServer second, Pipeline pipeline, TextWriter output, TextWriter notes)
{
    private const int Looks = 5;
    private const int PauseMilliseconds = 200;

    // Servers that differ in more keys are not only late.
    private const int DoubtsMax = 1000;

    private long _compared;
    private long _different;
    private long _unknown;

    /// <param name="isOneMaster">A master of a Redis Cluster stands for itself, and not for its cluster.</param>
    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">A server does not answer.</exception>
    public static int Run(ServerAddress addressOfFirst, ServerAddress addressOfSecond, bool isOneMaster, TextWriter output, TextWriter notes)
    {
        var pipeline = new Pipeline();
        using var first = new ScannedServer(addressOfFirst, pipeline);
        using var second = new ScannedServer(addressOfSecond, pipeline);
        first.Open(isOneMaster);
        second.Open(isOneMaster);
        return new CompareTool(first, second, pipeline, output, notes).Run();
    }

    private int Run()
    {
        var clock = Stopwatch.StartNew();
        foreach (var database in first.FindDatabases().Union(second.FindDatabases()).Order())
        {
            var (isAtFirst, isAtSecond) = (first.TrySelect(database), second.TrySelect(database));
            if (isAtFirst && isAtSecond)
            {
                CompareDatabase(database);
                continue;
            }

            var keys = isAtFirst || isAtSecond ? (isAtFirst ? first : second).Scan().Sum(static page => (long)page.Length)
                : throw new IOException($"database {database} has keys, and no server lets it be selected");
            _different += keys;
            output.WriteLine($"database {database}: {keys} keys, and the other server has no such database");
        }

        CompareLibraries();
        if (first.HaveSlotsMoved() || second.HaveSlotsMoved())
        {
            throw new IOException("slots have moved meanwhile, so keys may have been missed; compare again");
        }

        output.WriteLine($"{_compared} keys compared in {clock.Elapsed.TotalSeconds:0.0} s, {_different} differ{(_unknown > 0 ? $", {_unknown} cannot be compared" : "")}");
        return _different > 0 ? ExitCodes.Differs : _unknown > 0 ? ExitCodes.InputOutput : ExitCodes.Ok;
    }

    private void CompareDatabase(int database)
    {
        foreach (var keys in first.Scan())
        {
            _compared += keys.Length;
            Report(database, Confirm(keys));
        }

        foreach (var keys in second.Scan())
        {
            List<string> missing = [];
            pipeline.Run(keys, async key =>
            {
                // After an error nobody knows whether the first walk has met the key, so it may be named twice.
                var type = await first.TryAskAsync(key, "TYPE", key);
                if (type.ToString() == "none" || type.IsError)
                {
                    missing.Add(key);
                }
            });
            Report(database, Confirm([.. missing]));
        }
    }

    private void CompareLibraries()
    {
        var (one, other) = (ServerLibraries.Of(first), ServerLibraries.Of(second));
        for (var look = 1; look < Looks && one.DifferencesTo(other).Length > 0; look++)
        {
            Thread.Sleep(PauseMilliseconds);
            (one, other) = (ServerLibraries.Of(first), ServerLibraries.Of(second));
        }

        foreach (var name in one.DifferencesTo(other))
        {
            _different++;
            output.WriteLine($"function library: {KeyText.Show(Encoding.Latin1.GetBytes(name))}");
        }

        var obstacle = one.Obstacle ?? other.Obstacle;
        if (obstacle is not null && (one.HasAny || other.HasAny))
        {
            _unknown++;
            output.WriteLine($"the functions cannot be compared: {obstacle}");
        }
        else if (obstacle is not null)
        {
            notes.WriteLine($"if there are functions, they are not compared: {obstacle}");
        }
    }

    /// <summary>Looks again at keys that differ: one server may only be a little later.</summary>
    private SortedDictionary<string, Verdict> Confirm(string[] keys)
    {
        var verdicts = new SortedDictionary<string, Verdict>(StringComparer.Ordinal);
        for (var look = 1; keys.Length > 0; look++)
        {
            pipeline.Run(keys, async key => verdicts[key] = await new KeyComparison(first, second, key).RunAsync());
            keys = look < Looks && _different + _unknown < DoubtsMax ? Array.FindAll(keys, key => !verdicts[key].IsFinal) : [];
            Thread.Sleep(keys.Length > 0 ? PauseMilliseconds : 0);
        }

        return verdicts;
    }

    private void Report(int database, SortedDictionary<string, Verdict> verdicts)
    {
        foreach (var (key, verdict) in verdicts.Where(static pair => !pair.Value.IsSame))
        {
            _different += verdict.Obstacle is null ? 1 : 0;
            _unknown += verdict.Obstacle is null ? 0 : 1;
            output.WriteLine($"database {database}: {KeyText.Show(Encoding.Latin1.GetBytes(key))}{(verdict.Obstacle is { } obstacle ? $" cannot be compared: {obstacle}" : "")}");
        }
    }
}
