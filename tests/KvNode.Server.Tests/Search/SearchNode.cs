using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Search;
using KvNode.Search.Indexes;
using KvNode.Search.Records;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A state machine whose index is <c>i</c>, unless a test names another. The test logs the leader's steps itself.</summary>
internal sealed class SearchNode : IDisposable
{
    private readonly TempDirectory _directory = new("search");

    public SearchNode() => Log = new CopyNode(_directory.Sub("node")) { Level = ClusterLevel.Third };

    public CopyNode Log { get; }

    /// <summary>Reads run as on a socket loop.</summary>
    public bool IsPrompt { get; set; }

    /// <summary>Splits at blanks, but not between backticks.</summary>
    public static string[] Words(string line) => [.. line.Split('`').SelectMany(static (part, i) => i % 2 == 1 ? [part] : part.Split(' ', StringSplitOptions.RemoveEmptyEntries))];

    public static string Many(int count, Func<int, string> part, string separator = " ") => string.Join(separator, Enumerable.Range(0, count).Select(part));

    public static string Blob<T>(params T[] numbers)
        where T : struct => Wire.Text(MemoryMarshal.AsBytes<T>(numbers));

    public static string Show(JsonNode? reply) => reply switch
    {
        JsonArray array => $"[{string.Join(' ', array.Select(Show))}]",
        JsonObject map => $"{{{string.Join(", ", map.Select(static pair => $"{pair.Key}: {Show(pair.Value)}"))}}}",
        _ => reply?.ToString() ?? "nil",
    };

    public void Dispose()
    {
        Log.Dispose();
        _directory.Dispose();
    }

    /// <summary>A write as the log has it.</summary>
    public byte[] Logged(string[] words)
    {
        if (!words[0].StartsWith("FT.", StringComparison.Ordinal))
        {
            return CopyNode.Encode(words);
        }

        try
        {
            using var view = Log.Store.OpenView();
            return CopyNode.Encode([IndexChange.LoggedName, Wire.Text(new IndexChange([.. words.Select(Wire.Bytes)], view, Log.Node.State, Log.Level).Prefixes), .. words]);
        }
        catch (SearchException)
        {
            return CopyNode.Encode([IndexChange.LoggedName, "", .. words]);
        }
    }

    public JsonNode Call(params string[] words)
    {
        var args = CommandReader.Parse(CopyNode.Encode(words));
        if (!CommandTable.Default.TryFindRow(args, out var row) || row is not ReadCommand read)
        {
            return Wire.ToJson(Log.Apply(Logged(words)));
        }

        using var view = Log.Store.OpenView();
        using var reply = new RespWriter();
        view.DeletedItemsMax = IsPrompt ? int.MaxValue - 1 : int.MaxValue;
        Log.Node.Executor.Read(read, args, view, reply);
        return Wire.ToJson(Wire.Text(reply.Written));
    }

    public string Ask(string line) => Show(Call(Words(line)));

    /// <summary>No reply may be an error.</summary>
    public void Run(params string[] lines) => Array.ForEach(lines, line => Assert.DoesNotMatch("^-", Ask(line)));

    /// <summary>Runs a call for each <c>i</c> from 1 on, in one step.</summary>
    public void Repeat(int count, string call) => Run($"EVAL `for i = 1, {count} do redis.call({call}) end` 0");

    public long Count(string query = "*") => (long)Call("FT.SEARCH", "i", query, "LIMIT", "0", "0")[0]!;

    public string Info(string name, string index = "i") => Show(Call("FT.INFO", index).AsArray().Chunk(2).Single(pair => Show(pair[0]) == name)[1]);

    public void Wait(long milliseconds)
    {
        Log.ClockMs += milliseconds;
        Run("DEL none");
    }

    public bool NeedsStep(string index = "i")
    {
        using var view = Log.Store.OpenView();
        return IndexCatalog.Names(view).Contains(index) && Log.Node.State.Feature<SearchFeature>()[index].NeedsStep(view, Log.ClockMs);
    }

    /// <summary>Logs the steps that the leader would.</summary>
    /// <returns>Their number.</returns>
    public int Settle(string index = "i")
    {
        var steps = 0;
        for (; NeedsStep(index); steps++)
        {
            Assert.InRange(steps, 0, 1000);

            // Today's leader asks for work that an entry of an older level does not do. A leader of that level did not.
            var before = Log.Level < ClusterLevel.Fifth ? Records(index) : null;
            Run($"FOLLOW.STEP d{index}");
            if (before?.SequenceEqual(Records(index)) == true)
            {
                break;
            }
        }

        return steps;
    }

    /// <summary>The records of an index, and then those of its TTLs.</summary>
    public List<(string Name, string Value)> Records(string index = "i")
    {
        using var view = Log.Store.OpenView();
        using var system = new SystemDatabase(view);
        var records = new List<(string, string)>();
        foreach (var key in (string[])[$"x{index}", $"ld{index}"])
        {
            var (items, before) = (view.ItemsOf(Wire.Bytes(key)), records.Count);
            using var members = items.Members();
            while (members.MoveNext())
            {
                records.Add((Wire.Text(members.Name), Wire.Text(members.Value)));
            }

            // The indexer tells the store which records are new, so a mistake of it shows in this count.
            Assert.Equal(items.Count, records.Count - before);
        }

        return records;
    }

    /// <summary>After the leader's steps only counters of 0 are left, and the last failure.</summary>
    public void RequireNoRecords(string index = "i")
    {
        _ = Settle(index);
        var state = IndexState.Read(Wire.Bytes(Assert.Single(Records(index), static record => record.Name != "e").Value));
        Assert.Equal((0, 0, 0), (state.Documents, state.Failures, state.Words));
    }
}
