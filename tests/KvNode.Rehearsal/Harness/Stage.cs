using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Rehearsal.Harness;

/// <summary>
/// The machines, tools and proxies of one test. Its disposal stops the nodes, and fails the test if one has died or the filter has refused
/// a call.
/// </summary>
internal sealed class Stage : IDisposable
{
    public const string Password = "rehearsal-password";

    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    private static readonly string Script = Path.Combine(Repository.Root, "tests", "confine.sh");
    private static readonly Lazy<ToolResult> Trial = new(static () => Tool.Run(Script, ["--share", AppContext.BaseDirectory, "true"], timeout: 5 * Patience));

    private readonly TempDirectory _directory;
    private readonly List<Machine> _machines = [];
    private readonly List<IDisposable> _parties = [];
    private readonly List<string> _expected = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    // Each child's output keeps two threads of the pool waiting.
    static Stage() => ThreadPool.SetMinThreads(64, 64);

    /// <summary>Skips the test where no process can be confined.</summary>
    public Stage()
    {
        // A package that merely lies in artifacts may be of older code.
        if (Environment.GetEnvironmentVariable("KVNODE_DEB") is null)
        {
            TestSkip.ForMissingTool("package missing: ./test.sh rehearsal builds it, or set KVNODE_DEB to a .deb");
        }

        if (Trial.Value.ExitCode != 0)
        {
            TestSkip.ForMissingTool(Trial.Value.Errors.Trim());
        }

        _directory = new TempDirectory("rehearsal");
        Shared = Directory.CreateDirectory(_directory.Sub("shared")).FullName;
        Certificates = new Certificates(Shared);
        Variables["SSL_CERT_FILE"] = Certificates.Authority;
    }

    /// <summary>A directory that the test and all confined processes may use.</summary>
    public string Shared { get; }

    public Certificates Certificates { get; }

    /// <summary>Each node and each tool gets these.</summary>
    public Dictionary<string, string> Variables { get; } = new(StringComparer.Ordinal);

    /// <summary>The names of the calls that the filter has refused.</summary>
    public IEnumerable<string> Refusals => RefusalLines.Select(CallOf).Distinct(StringComparer.Ordinal);

    private string[] RefusalLines => File.Exists(Record) ? File.ReadAllLines(Record) : [];

    private string Record => _directory.Sub("refused");

    /// <summary>A machine with the package installed. Its service does not run yet.</summary>
    public Machine AddMachine()
    {
        _machines.Add(new Machine(this, Directory.CreateDirectory(_directory.Sub($"machine{_machines.Count + 1}")).FullName));
        return _machines[^1];
    }

    /// <summary>Disposes of an outside party after the nodes have stopped.</summary>
    public T Keep<T>(T party)
        where T : IDisposable
    {
        _parties.Add(party);
        return party;
    }

    /// <summary>The port at which a node must reach the server that listens on this one.</summary>
    public int Behind(int port) => Keep(new SlowProxy(port)).Port;

    /// <param name="arguments">Those of tests/confine.sh.</param>
    public ChildProcess Confine(params string[] arguments) =>
        new(new ChildStart { Program = Script, Arguments = ["--share", Shared, "--record", Record, .. arguments], Environment = Variables });

    /// <summary>Runs a confined command to its end, which must be a success.</summary>
    /// <returns>All that it has printed.</returns>
    public string Run(params string[] arguments)
    {
        using var tool = Confine(arguments);
        var code = tool.WaitForExit(Patience);
        Assert.True(code == 0, $"{string.Join(' ', arguments)} ended with {code}:\n{tool.OutputText}{tool.ErrorText}");
        return tool.OutputText + tool.ErrorText;
    }

    /// <summary>Waits for a condition. It fails at once when a node dies or a call is refused.</summary>
    public void Until(string what, Func<bool> isSo)
    {
        for (var clock = Stopwatch.StartNew(); !isSo(); Thread.Sleep(50))
        {
            Assert.True(Troubles() is [], $"trouble while the test waits until {what}");
            Assert.True(clock.Elapsed < Patience, $"the test waits in vain until {what}");
        }

        Note(what);
    }

    /// <summary>A line for the output of a failed test.</summary>
    public void Note(string text) => Console.WriteLine($"{_clock.Elapsed.TotalSeconds,6:F1} s  {text}");

    /// <summary>A refusal of these calls does not fail the test.</summary>
    public void Expect(params string[] calls) => _expected.AddRange(calls);

    public void Dispose()
    {
        try
        {
            // A refusal in the last moments counts too.
            _machines.Where(static machine => machine.IsRunning).ToList().ForEach(static machine => machine.Stop());
            Assert.True(Troubles() is [], string.Join('\n', Troubles()));
        }
        finally
        {
            _machines.ForEach(static machine => machine.Dispose());
            _parties.ForEach(static party => party.Dispose());
            _directory.Dispose();
        }
    }

    /// <param name="line">"confine: refused NAME ..."</param>
    private static string CallOf(string line) => line.Split(' ')[2];

    private string[] Troubles() =>
    [
        .. RefusalLines.Where(line => !_expected.Contains(CallOf(line))).Take(10),
        .. _machines.Select(static machine => machine.Death).OfType<string>(),
    ];
}
