using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Feeds;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A state machine with a reader of the feed <c>f</c>. The test logs the leader's steps itself.</summary>
internal sealed class FeedNode : IDisposable
{
    private readonly TempDirectory _directory = new("feed");
    private string _position = "0";

    public FeedNode() => Log = new CopyNode(_directory.Sub("node")) { Level = ClusterLevel.Third };

    public CopyNode Log { get; }

    public static string Join(JsonNode? words) => string.Join(' ', words!.AsArray());

    public static byte[] Transaction(params string[] lines) => Transaction(SlotNode.Lines(lines));

    public static byte[] Transaction(params byte[][] commands)
    {
        var count = new byte[sizeof(int)];
        TransactionHeader.WriteCount(count, commands.Count(static command => !CommandReader.Parse(command)[0].SequenceEqual("SELECT"u8)));
        return [.. CommandArgs.Encode(Wire.Bytes("EXEC"), count), .. commands.SelectMany(static command => command)];
    }

    public void Dispose()
    {
        Log.Dispose();
        _directory.Dispose();
    }

    public string Run(params string[] lines) => Log.Run(lines).TrimEnd();

    public string Multi(params string[] lines) => Log.Apply(Transaction(lines));

    public string Eval(string script) => Log.Apply(CopyNode.Encode(["EVAL", script, "0"]));

    /// <summary>Runs a call for each <c>i</c> from 1 on, in one step.</summary>
    public void Repeat(int count, string call) => Assert.Equal("$-1\r\n", Eval($"for i = 1, {count} do redis.call({call}) end"));

    /// <summary>Makes <c>f</c>, and reads its reset.</summary>
    public void Create(string options = "p:")
    {
        Assert.Equal("+OK", Run($"FEED CREATE f {options}"));
        Assert.Equal("reset", News());
    }

    public string Read(string line)
    {
        using var view = Log.Store.OpenView();
        using var reply = new RespWriter();
        var args = CommandReader.Parse(SlotNode.Lines(line)[0]);
        if (CommandTable.Default.Admit(args, reply, 1 << 20) is ReadCommand read)
        {
            Log.Node.Executor.Read(read, args, view, reply);
        }

        return Wire.Text(reply.Written);
    }

    public JsonNode Ask(string line) => Wire.ToJson(Read(line));

    /// <summary>The entries since the last call, each with its id and all fields.</summary>
    public string[] Entries()
    {
        string[] entries = [.. (Ask($"XREAD STREAMS f {_position}")?[0]![1]!.AsArray() ?? []).Select(static entry => $"{entry![0]} {Join(entry[1])}")];
        _position = entries is [.., var last] ? last.Split(' ')[0] : _position;
        return entries;
    }

    /// <summary>The same with only op and key.</summary>
    public string News() => string.Join(", ", Entries().Select(static entry => entry.Split(' ')).Select(static words => words[3] == "key" ? $"{words[2]} {words[4]}" : words[2]));

    public string Keys(string options = "COUNT 1000") => string.Join(' ', Ask($"FEED LIST f {options}")[1]!.AsArray().Select(static key => key![1]));

    public FeedRecord Record(string key = "f")
    {
        using var view = Log.Store.OpenView();
        return FeedRecord.Find(view, FeedKeys.RecordName(0, Wire.Bytes(key)), out _)!.Value;
    }

    /// <summary>Lets time pass, and logs the steps that the leader would.</summary>
    /// <returns>Their number.</returns>
    public int Settle(long milliseconds = 0, string key = "f")
    {
        Log.ClockMs += milliseconds;
        for (var steps = 0; ; steps++)
        {
            Assert.InRange(steps, 0, 1000);
            var feed = Log.Node.State.Feature<FeedsFeature>().Find(0, Wire.Bytes(key));
            using (var view = Log.Store.OpenView())
            {
                if (feed?.NeedsStep(view, Log.ClockMs) != true)
                {
                    return steps;
                }
            }

            Assert.Equal("+OK", Run($"FOLLOW.STEP {Wire.Text(feed.Name)}"));
        }
    }
}
