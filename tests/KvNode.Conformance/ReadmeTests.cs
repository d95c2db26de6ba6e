using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The transcripts in the README and in <c>docs</c>, run as they stand, on ports of our own.</summary>
public sealed class ReadmeTests : IDisposable
{
    private readonly TempDirectory _directory = new("readme");
    private readonly List<ChildProcess> _nodes = [];
    private readonly (string Written, string Used)[] _ports =
        [("4920", FreePort()), ("4921", FreePort()), ("4922", FreePort()), ("6379", FreePort())];

    private string _path = Environment.GetEnvironmentVariable("PATH") ?? "";

    /// <summary>The pages that have transcripts, except those whose transcripts need other servers.</summary>
    public static TheoryData<string> Documents =>
    [
        .. Directory.EnumerateFiles(Path.Combine(Repository.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .Where(static file => ReadTranscripts(file).Count > 0 && !RecipeTests.Pages.Contains(file, StringComparer.Ordinal))
            .Select(static file => Path.GetRelativePath(Repository.Root, file))
            .Order(StringComparer.Ordinal),
    ];

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void TheReadmeAndThesePagesHaveTranscripts()
    {
        // A document without transcripts is not typed by the test below.
        string[] expected =
        [
            "docs/backup.md", "docs/bloom.md", "docs/commands.md", "docs/configuration.md", "docs/copies.md", "docs/disks.md", "docs/feed.md",
            "docs/guarantees.md", "docs/json.md", "docs/machines.md", "docs/operation.md", "docs/recovery.md",
            "docs/reference/backup.md", "docs/reference/operation.md", "docs/reference/shards.md", "docs/search.md", "docs/shards.md", "docs/sharing.md",
            "docs/sync.md", "docs/time-series.md", "docs/upgrade.md", "docs/usage.md", "docs/users.md", "docs/zones.md",
        ];
        Assert.Equal(expected, Documents.Select(static row => row.Data));
        Assert.NotEmpty(ReadTranscripts(Path.Combine(Repository.Root, "README.md")));
    }

    [Fact]
    [Trait("Stage", "Smoke")]
    public void TourPrintsWhatTheReadmeSays() => TourPrintsWhatTheDocumentSays("README.md");

    [Theory]
    [MemberData(nameof(Documents))]
    public void TourPrintsWhatTheDocumentSays(string document)
    {
        _ = Tool.Require("redis-cli");
        _ = Tool.Require("lz4");
        LinkPrograms();
        var blocks = ReadTranscripts(Path.Combine(Repository.Root, document));
        if (blocks.Exists(static block => block.Steps.Any(static step => step.Command.StartsWith("valkey-cli ", StringComparison.Ordinal))))
        {
            // Valkey's directory has a redis-cli too, so it comes last.
            _path += ":" + Path.GetDirectoryName(RedisProcess.ProgramOf(Oracle.Valkey9));
        }

        foreach (var block in blocks)
        {
            foreach (var step in block.Steps)
            {
                RunStep(block.GoesOn, step with { Command = WithOurPorts(step.Command), Expected = [.. step.Expected.Select(WithOurPorts)] });
            }
        }

        Assert.All(_nodes, static node => Assert.Equal(ExitCodes.Success, node.WaitForExit(TimeSpan.FromSeconds(30))));
    }

    [Theory]
    [InlineData("a\nb\n", "a\nb\n", true)]
    [InlineData("a\n...\nz\n", "a\nz\n", true)]
    [InlineData("a\n...\nz\n", "a\nb\nc\nz\n", true)]
    [InlineData("took <time> ms\n", "took 3.5 ms\n", true)]
    [InlineData("took <time> ms\n", "took 3\n5 ms\n", false)]
    [InlineData("a\n", "a\nb\n", false)]
    [InlineData("a\nb\n", "a\n", false)]
    [InlineData("a.c\n", "abc\n", false)]
    public void TranscriptMatchesOnlyWhatItSays(string expected, string printed, bool matches)
    {
        var step = new TranscriptStep("", expected.Split('\n')[..^1]);
        Assert.Equal(matches, step.Matches(printed));
    }

    private static List<TranscriptBlock> ReadTranscripts(string file) => TranscriptBlock.ReadAll(File.ReadLines(file));

    /// <summary>A port such as 24921 would be replaced once more.</summary>
    private static string FreePort()
    {
        var port = $"{Ports.Free()}";
        return port.Contains("492", StringComparison.Ordinal) || port.Contains("6379", StringComparison.Ordinal) ? FreePort() : port;
    }

    /// <summary>The real run.sh builds and starts the program of build.sh, so any other program under test stands in for it.</summary>
    private void LinkPrograms()
    {
        const string Built = "artifacts/kvnode/kvnode";
        var program = Repository.UnconfinedNodeBinary;
        var isBuilt = program == Path.Combine(Repository.Root, Built);
        File.CreateSymbolicLink(_directory.Sub("run.sh"), isBuilt ? Path.Combine(Repository.Root, "run.sh") : program);
        Directory.CreateDirectory(_directory.Sub("artifacts/kvnode"));
        File.CreateSymbolicLink(_directory.Sub(Built), program);

        // The guides for operators type "kvnode", as on a machine that has the package.
        _path = $"{_directory.Sub("artifacts/kvnode")}:{_path}";
    }

    private string WithOurPorts(string line) =>
        _ports.Aggregate(line, static (text, port) => text.Replace(port.Written, port.Used, StringComparison.Ordinal));

    private void RunStep(bool goesOn, TranscriptStep step)
    {
        using var started = goesOn ? null : Start(step.Command);
        if (started is not null)
        {
            _ = started.WaitForExit(TimeSpan.FromSeconds(120));
            Assert.True(step.Matches(started.OutputText), $"$ {step.Command}\n{started.OutputText}\nis not what the document says");
            WaitForStop(step.Command);
            WaitForKill(step.Command);
            return;
        }

        var node = Start("exec " + step.Command);
        _nodes.Add(node);
        var clock = Stopwatch.StartNew();
        while (!step.BeginsLike(node.OutputText))
        {
            Assert.True(
                clock.Elapsed < TimeSpan.FromSeconds(180) && !node.HasExited,
                $"$ {step.Command}\n{node.OutputText}\nis not what the document says");
            Thread.Sleep(20);
        }
    }

    /// <summary>A person takes a moment between stopping a node and looking at its files; the node does its part meanwhile.</summary>
    private void WaitForStop(string command)
    {
        if (!command.Contains(" SHUTDOWN", StringComparison.Ordinal))
        {
            return;
        }

        var port = command.Split(' ').SkipWhile(static word => word != "-p").ElementAt(1);
        var node = _nodes.Last(candidate => candidate.OutputText.Contains($"Listening on 127.0.0.1:{port}", StringComparison.Ordinal));
        Assert.Equal(ExitCodes.Success, node.WaitForExit(TimeSpan.FromSeconds(30)));
    }

    private void WaitForKill(string command)
    {
        if (!command.StartsWith("kill ", StringComparison.Ordinal))
        {
            return;
        }

        var clock = Stopwatch.StartNew();
        ChildProcess? killed;
        while ((killed = _nodes.Find(static node => node.HasExited && node.WaitForExit(TimeSpan.FromSeconds(1)) != ExitCodes.Success)) is null)
        {
            Assert.True(clock.Elapsed < TimeSpan.FromSeconds(30), "nobody was killed");
            Thread.Sleep(20);
        }

        _ = _nodes.Remove(killed);
        killed.Dispose();
    }

    private ChildProcess Start(string command) => new(new ChildStart
    {
        Program = "/bin/bash",
        Arguments = ["-c", $"{{ {command}\n}} 2>&1"],
        WorkingDirectory = _directory.Path,
        Environment = new Dictionary<string, string>(StringComparer.Ordinal)
        {
            // redis-cli prints as on a terminal without colors, and a node that is given no address takes our port.
            ["FAKETTY"] = "1",
            ["TERM"] = "dumb",
            ["PATH"] = _path,
            ["KVNODE_ADDR"] = $"127.0.0.1:{_ports[0].Used}",
        },
    });
}
