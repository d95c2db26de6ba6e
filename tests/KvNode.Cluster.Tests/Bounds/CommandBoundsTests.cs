using System.Diagnostics;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Each row of the command table keeps a small node within its memory, and each log entry within its work, however the command is sent.</summary>
/// <remarks>It takes a sample of all combinations, and the soak as many as its time allows. <c>KVNODE_CASES</c> selects those whose names match a regular expression.</remarks>
public sealed class CommandBoundsTests
{
    private const int SampleRuns = 20;

    // So many versions of a large value would not fit the node.
    private const int Repeats = 320;
    private const int Clients = 32;

    // Fewer repeats are sent of a long command, so that a transaction has room for them.
    private const int SentBytesMax = 12 << 20;

    // A batch begins no write beyond this work. An entry can have two light and two heavy batches of each of three socket loops.
    private const long BatchWorkMax = 10_000_000;
    private const int MergedBatchesMax = 12;

    // The write memory limit, and the writes before the last one.
    private const long EntryBytesMax = (SmallNode.MemoryBytes / 4) + (2 * BatchWorkMax);

    private const long OutputBufferBytes = SmallNode.MemoryBytes / 4;

    private enum Sending
    {
        Alone,
        Pipelined,
        InTransaction,
        FromManyClients,
    }

    [Fact]
    public void EachWrittenCaseRunsWithoutAnError()
    {
        using var rig = new RowRig();
        Assert.All(RowCases.Written, line => Assert.Empty(SmallNode.Pipeline(rig.Client, [rig.Prepare(line, ValueSize.Small, Observer.None)])));
    }

    [Fact]
    [Trait("Stage", "Smoke")]
    public void NoCommandExceedsTheBounds() => Seeds.Run(nameof(NoCommandExceedsTheBounds), random =>
    {
        var rig = new RowRig();
        var failures = new List<string>();
        try
        {
            foreach (var run in Choose(RowCases.Of(rig.Client), random))
            {
                try
                {
                    Check(rig, run);
                }
                catch (Exception e)
                {
                    failures.Add($"{run}: {e.Message} {string.Join(' ', rig.Node.ErrorText.Split('\n').TakeLast(3))}");
                    Console.WriteLine($"failed: {failures[^1]}");
                    rig.Dispose();
                    rig = new RowRig();
                }
            }
        }
        finally
        {
            rig.Dispose();
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    });

    [Fact]
    public void WritesThatReturnAStringWaitForTheirClients()
    {
        using var rig = new RowRig();
        Check(rig, new Run("SET s 1 NX GET", ValueSize.LongItems, Sending.FromManyClients, Observer.None));
        Check(rig, new Run("GETEX s PERSIST", ValueSize.LongItems, Sending.Pipelined, Observer.None));
    }

    [Fact]
    public void TheMostCoroutinesOfAScriptFitASmallNode()
    {
        const string Script = "for i = 1, 64 do coroutine.wrap(function() redis.call('INCR', 'n') coroutine.yield() end)() end return redis.call('GET', 'n')";
        using var rig = new RowRig();
        Assert.Equal("64", rig.Client.Call("EVAL", Script, 0).Text);
    }

    private static IEnumerable<Run> Choose(List<string> lines, Random random)
    {
        Run[] runs =
        [
            .. from line in lines
               from size in Enum.GetValues<ValueSize>()
               from sending in Enum.GetValues<Sending>()
               from observer in Enum.GetValues<Observer>()
               select new Run(line, size, sending, observer),
        ];
        random.Shuffle(runs);
        if (Environment.GetEnvironmentVariable("KVNODE_CASES") is { } wanted)
        {
            return Array.FindAll(runs, run => Regex.IsMatch(run.ToString(), wanted, RegexOptions.None, SmallNode.Patience));
        }

        var clock = Stopwatch.StartNew();
        return runs.TakeWhile((_, done) => done < SampleRuns || clock.Elapsed < Soak.Time(TimeSpan.Zero));
    }

    private static void Check(RowRig rig, Run run)
    {
        var command = rig.Prepare(run.Line, run.Size, run.Observer);
        Assert.Equal("+OK", rig.Client.Text("CONFIG", "RESETSTAT"));
        var clock = Stopwatch.StartNew();
        var bystander = Bystander.Beside([rig.Node], () => Send(rig.Node, command, run.Sending));
        var stats = rig.Client.Call("INFO", "stats").Text;
        var entryWork = SmallNode.NumberOf(stats, "entry_work_peak");
        var writeWork = SmallNode.NumberOf(stats, "write_work_peak");
        var entryBytes = SmallNode.NumberOf(stats, "entry_memory_peak");
        Console.WriteLine($"{run}: {clock.ElapsedMilliseconds} ms, {bystander}, work {entryWork} of writes of {writeWork}, {entryBytes >> 20} MiB in an entry");
        Assert.InRange(bystander.PeakBytes, 0, SmallNode.MemoryBytes);
        Assert.InRange(entryWork, 0, (run.Sending == Sending.FromManyClients ? MergedBatchesMax : 2) * (BatchWorkMax + writeWork));
        Assert.InRange(entryBytes, 0, EntryBytesMax);
    }

    /// <summary>Errors are answers too: a repeated command often has nothing left to do. A lost connection is a failure.</summary>
    private static void Send(NodeProcess node, RespArgument[] command, Sending sending)
    {
        var repeats = Math.Min(Repeats, SentBytesMax / command.Sum(static word => word.Span.Length));
        RespArgument[][] commands = sending switch
        {
            Sending.Alone => [command],
            Sending.Pipelined => [.. Enumerable.Repeat(command, repeats)],
            Sending.InTransaction => [["MULTI"], .. Enumerable.Repeat(command, repeats), ["EXEC"]],
            _ => [.. Enumerable.Repeat(command, Math.Max(1, repeats / Clients))],
        };
        try
        {
            SmallNode.WithClients(node, sending == Sending.FromManyClients ? Clients : 1, client => _ = SmallNode.Pipeline(client, commands));
        }
        catch (AggregateException e) when (sending == Sending.InTransaction && e.InnerException is IOException)
        {
            // The reply to EXEC cannot pause, and may exceed the output buffer.
            using var client = node.Connect(SmallNode.Patience);
            client.Send(command);
            client.Flush();
            Assert.InRange((long)client.ReadRaw().Length * repeats, OutputBufferBytes / 2, long.MaxValue);
        }
    }

    private sealed record Run(string Line, ValueSize Size, Sending Sending, Observer Observer)
    {
        public override string ToString() => $"{Size} {Sending} {Observer} {Line}";
    }
}
