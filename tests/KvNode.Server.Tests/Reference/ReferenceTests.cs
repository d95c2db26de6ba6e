using System.Reflection;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A fixed log has one meaning at each cluster level, in every later program. See README.md in this folder.</summary>
public sealed class ReferenceTests : IDisposable
{
    private readonly TempDirectory _directory = new("reference");

    public static TheoryData<int> Levels { get; } = [.. LevelsFrom(ClusterLevel.First)];

    /// <summary>Each log at its own level, and at all later ones.</summary>
    public static TheoryData<int, int> LogsAndLevels { get; } =
        [.. LevelsFrom(ClusterLevel.First).Where(static log => ReferenceFiles.Log(log).Length > 0).SelectMany(static log => LevelsFrom(log).Select(level => (log, level)))];

    /// <summary>Those of nodes too.</summary>
    private static IEnumerable<WriteCommand> Writes =>
        CommandTable.Default.All.Concat(CommandTable.Default.Features.SelectMany(static feature => feature.NodeCommands)).OfType<WriteCommand>();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(LogsAndLevels))]
    public void TheLogMeansWhatWasRecorded(int log, int level)
    {
        var lines = ReferenceFiles.Log(log);
        using var replay = new Replay(_directory.Sub("node"), level);
        var found = replay.Run(lines);
        if (Environment.GetEnvironmentVariable("KVNODE_REWRITE") == "1" && level > ReferenceFiles.ReleasedLevel)
        {
            ReferenceFiles.Record(log, level, found);
        }

        var recorded = ReferenceFiles.Recording(log, level);
        Assert.Equal(lines.Length, recorded.Length);
        if (level <= ReferenceFiles.ReleasedLevel)
        {
            foreach (var line in ReferenceFiles.ChecksWithCorrectedCommands(log, level))
            {
                recorded[line] = recorded[line].Replace(ReferenceFiles.PartsOf(recorded[line])[1], ReferenceFiles.PartsOf(found[line])[1], StringComparison.Ordinal);
            }
        }

        int[] differing = [.. Enumerable.Range(0, lines.Length).Where(i => found[i] != recorded[i])];
        var remedy = level > ReferenceFiles.ReleasedLevel ? "KVNODE_REWRITE=1 records an intended change" : "a release has this level, so keep its results";
        Assert.True(
            differing.Length == 0,
            $"{differing.Length} lines of log {log} differ at level {level}; {remedy}:\n" + string.Concat(differing.Take(10).Select(
                i => $"line {i + 1}: {lines[i]}\n  recorded: {recorded[i]}\n  found:    {found[i]}\n")));
    }

    /// <summary>The logs have every write, and an absolute time that is not translated shows in a reply, for a replica or in a parsed snapshot.</summary>
    /// <remarks>The jump of revisions goes by the later of the two times, so the logs that have one run with the cluster's time behind.</remarks>
    [Theory]
    [InlineData(ClusterLevel.First, 8 * 3_600_000L)]
    [InlineData(ClusterLevel.Second, -1_000_000_000_000L)]
    [InlineData(ClusterLevel.Third, -60_000L)]
    [InlineData(ClusterLevel.Fourth, -8 * 3_600_000L)]
    public void NobodyOutsideSeesTheClockOffset(int log, long offsetMs)
    {
        var lines = ReferenceFiles.Log(log);
        var (plain, found) = (Run(0), Run(offsetMs));

        // CLAIM tells the idle time of a delivery at time 0, which is the cluster's time itself.
        int[] differing = [.. Enumerable.Range(0, lines.Length).Where(i => found[i] != plain[i] && !lines[i].Contains(" CLAIM ", StringComparison.Ordinal))];
        Assert.True(differing.Length == 0, $"{differing.Length} lines differ:\n" + string.Concat(differing.Take(10).Select(
            i => $"line {i + 1}: {lines[i]}\n  without: {plain[i]}\n  with:    {found[i]}\n")));

        // The digest has the stored times.
        string[] Run(long ms)
        {
            using var replay = new Replay(_directory.Sub($"node{ms}"), ClusterLevel.OfThisProgram);
            replay.StepClock(ms);
            return [.. replay.Run(lines).Select((result, i) => lines[i] == "check" ? result[result.IndexOf(" load ", StringComparison.Ordinal)..] : result)];
        }
    }

    /// <summary>A line that only gets an error does not count. A released log never changes, so a later one has what it lacks.</summary>
    [Theory]
    [MemberData(nameof(Levels))]
    public void TheLogsHaveEveryWriteOfALevel(int level)
    {
        var rows = LevelsFrom(level).SelectMany(Succeeded).Select(static command => RowOf(command, out _)).ToHashSet();
        Assert.Empty(Writes.Where(row => row.Level == level && !rows.Contains(row)).Select(static row => row.Name));
    }

    [Theory]
    [InlineData("write", "COPY")]
    [InlineData("write", "EVAL")]
    [InlineData("multi", "SORT")]
    public void TheSecondLogHasARefusalByTheBudget(string form, string command) => Assert.Contains(
        ReferenceFiles.Log(ClusterLevel.Second).Zip(ReferenceFiles.Recording(ClusterLevel.Second, ClusterLevel.Second)),
        line => line.First.StartsWith($"{form} 1 0 {command} ", StringComparison.Ordinal) && line.Second.StartsWith('-') && line.Second.Contains("work-budget", StringComparison.Ordinal));

    /// <summary>A write that gains or loses its budget is refused by one node and applied by another.</summary>
    [Fact]
    public void EachWriteKeepsItsBudgetOrItsFreedom()
    {
        var recorded = File.ReadAllLines(Path.Combine(ReferenceFiles.Folder, "budgets.txt"));
        string[] commands = [.. recorded.Select(static line => line.Split(' ', 3)[2])];
        Assert.Equal(recorded, commands.Select(BudgetLineOf), StringComparer.Ordinal);

        var rows = commands.Select(static command => RowOf(Replay.WordsOf(command), out _)).ToHashSet();
        string[] missing = [.. Writes.Where(row => !rows.Contains(row)).SelectMany(SamplesOf).Select(BudgetLineOf)];
        Assert.True(missing.Length == 0, $"budgets.txt lacks these lines:\n{string.Join('\n', missing)}");
    }

    [Fact]
    public void NoEstimateChangesABudget()
    {
        var recorded = File.ReadAllLines(Path.Combine(ReferenceFiles.Folder, "budgets.txt"));
        Assert.Equal(recorded, recorded.Select(static line => BudgetLineOf(line.Split(' ', 3)[2], WithOtherEstimates)), StringComparer.Ordinal);
    }

    /// <summary>From level 6 on, the use decides whether each node undoes a script that has an allowance.</summary>
    [Fact]
    public void EachWriteKeepsItsUseOfSpace()
    {
        var recorded = File.ReadAllLines(Path.Combine(ReferenceFiles.Folder, "spaces.txt"));
        Assert.Equal(recorded, recorded.Select(static line => SpaceLineOf(line.Split(' ', 2)[1])), StringComparer.Ordinal);

        var rows = recorded.Select(static line => RowOf(Replay.WordsOf(line.Split(' ', 2)[1]), out _)).ToHashSet();
        string[] missing = [.. Writes.Where(row => !rows.Contains(row)).Select(static row => SpaceLineOf(SamplesOf(row).First()))];
        Assert.True(missing.Length == 0, $"spaces.txt lacks these lines:\n{string.Join('\n', missing)}");
    }

    /// <summary>A script of level 1 pays by these facts. A row that needs other ones first copies the old ones to its <c>Level1</c>.</summary>
    [Fact]
    public void EachRowOfTheFirstLevelKeepsTheFactsOfItsPrice()
    {
        var rows = CommandTable.Default.All.Where(static row => row is ReadCommand or WriteCommand && row.Level == ClusterLevel.First);
        string[] lines = [.. rows.Select(PriceLineOf).Order(StringComparer.Ordinal)];
        Assert.Equal(File.ReadAllLines(Path.Combine(ReferenceFiles.Folder, "prices.txt")), lines, StringComparer.Ordinal);
    }

    /// <summary>A script can find out whether a command exists, even one that it may not call.</summary>
    [Fact]
    public void EachCommandHasTheLevelOfTheReleaseThatBroughtIt()
    {
        var released = File.ReadAllLines(Path.Combine(ReferenceFiles.Folder, "commands.txt"));
        string[] rows = [.. CommandTable.Default.All.Where(static row => row.Level <= ReferenceFiles.ReleasedLevel).Select(static row => $"{row.Level} {row.Name}")];
        string[] added = [.. rows.Except(released, StringComparer.Ordinal).Order(StringComparer.Ordinal)];
        Assert.True(added.Length == 0, $"these commands need a later level, or at a release their lines in commands.txt:\n{string.Join('\n', added)}");
        Assert.Empty(released.Except(rows, StringComparer.Ordinal));
    }

    private static IEnumerable<int> LevelsFrom(int first) => Enumerable.Range(first, ClusterLevel.OfThisProgram - first + 1);

    private static WriteCommand? RowOf(byte[][] command, out CommandArgs args)
    {
        args = CommandReader.Parse(CommandArgs.Encode(command));
        return CommandTable.Default.TryFindRow(args, out var row) ? row as WriteCommand : null;
    }

    /// <summary>The commands of the writes and transactions that have no error in their reply.</summary>
    private static IEnumerable<byte[][]> Succeeded(int log) => ReferenceFiles.Log(log).Zip(ReferenceFiles.Recording(log, level: log))
        .Select(static line => (Words: line.First.Split(' ', 4), Reply: ReferenceFiles.PartsOf(line.Second)[0]))
        .Where(static line => line.Words[0] is "write" or "multi" && !$" {line.Reply}".Contains(" -", StringComparison.Ordinal))
        .SelectMany(static line => Replay.CommandsOf(line.Words[3]));

    /// <summary>The shortest call, and one with an argument more.</summary>
    private static IEnumerable<string> SamplesOf(WriteCommand row)
    {
        var name = row.Name.Split('|');
        return Enumerable.Range(Math.Abs(row.Arity), 2).Where(row.ArityFits).Select(count => string.Join(' ', name.Concat(Enumerable.Repeat("1", count - name.Length))));
    }

    private static string PriceLineOf(CommandSpec row)
    {
        (string Word, bool Holds)[] facts =
        [
            ("work", (row.Level1.Work ?? row.Cost.Work) is not null),
            ("option", row.Cost.OptionWork is not null),
            ("length", row.Cost.LengthAfter is not null),
            ("copies", row.Cost.CopiesValue),
            ("leaves-items", row.Cost.LeavesItems),
            ("fast", row.Flags.HasFlag(CommandFlags.Fast)),
            ("slow", row.Flags.HasFlag(CommandFlags.Slow)),
        ];
        string[] numbers = [row.Name, $"{row.Cost.PlainArgumentsMax}", $"{(int)row.KeyAccess}", $"{(int)row.KeyRules.FurtherAccess}"];
        return string.Join(' ', numbers.Concat(facts.Where(static fact => fact.Holds).Select(static fact => fact.Word)));
    }

    /// <summary>A copy of the row that differs in all that a scheduler looks at.</summary>
    private static WriteCommand WithOtherEstimates(WriteCommand row)
    {
        const BindingFlags Private = BindingFlags.Instance | BindingFlags.NonPublic;
        var copy = (WriteCommand)typeof(object).GetMethod(nameof(MemberwiseClone), Private)!.Invoke(row, null)!;
        var cost = new CostRules { Work = row.Cost.Work is null ? CommandCost.OfScript : null };
        typeof(CommandSpec).GetProperty(nameof(CommandSpec.Cost))!.SetValue(copy, cost);
        typeof(CommandSpec).GetField($"<{nameof(CommandSpec.Flags)}>k__BackingField", Private)!.SetValue(copy, row.Flags ^ CommandFlags.Fast);
        return copy;
    }

    private static string SpaceLineOf(string command) => $"{RowOf(Replay.WordsOf(command), out var args)?.SpaceOf(args)} {command}";

    private static string BudgetLineOf(string command) => BudgetLineOf(command, static row => row);

    private static string BudgetLineOf(string command, Func<WriteCommand, WriteCommand> change)
    {
        var row = RowOf(Replay.WordsOf(command), out var args) ?? throw new InvalidOperationException($"no write: {command}");
        var budget = change(row).Budget;
        return $"{(budget.AppliesTo(args) ? "budget" : "free")} {(budget.IsExempt ? "free" : "budget")} {command}";
    }
}
