using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The program as a person meets it: in a shell, on a terminal.</summary>
public sealed class TerminalTests : IDisposable
{
    private readonly TempDirectory _directory = new("terminal");

    public TerminalTests() => _ = File.CreateSymbolicLink(_directory.Sub("kvnode"), Repository.UnconfinedNodeBinary);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AFirstStartLogsNoWarning()
    {
        // The default needs more open files than some machines allow.
        using var node = NodeProcess.Start(_directory.Sub("data"), "--max-clients", "100");

        // Event 1011 names the variables of the tests themselves.
        Assert.DoesNotMatch(" warning (?!1011)", node.LogWith("Listening on"));
    }

    [Fact]
    public void TheTerminalKeepsItsKeypadMode() => Assert.Matches(@"\Akvnode [0-9.]+\s*\z", Shell("TERM=xterm script -qec 'kvnode -v' /dev/null").Text);

    [Fact]
    public void LongJobsShowProgressOnlyOnATerminal()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "v"));
        File.WriteAllText(_directory.Sub("a.aof"), "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n");
        (string Line, string Status)[] jobs =
        [
            ($"backup 127.0.0.1:{node.Port} state.bin", "fetching the backup"),
            ("restore state.bin --data restored", "verifying the backup"),
            ("check restored", "verifying the keys"),
            ($"sync ./a.aof 127.0.0.1:{node.Port}", "check the file"),
        ];
        foreach (var (line, status) in jobs)
        {
            var screen = Shell($"script -qec 'kvnode {line} >out' /dev/null").Text;
            Assert.Contains(status, screen, StringComparison.Ordinal);
            Assert.EndsWith("\r\e[K", screen, StringComparison.Ordinal);
            Assert.Matches("^[^\e\r]+$", File.ReadAllText(_directory.Sub("out")));
        }

        Assert.Empty(Shell("kvnode check restored").Errors);
        Assert.DoesNotContain('\e', Shell("script -qec 'set -m; kvnode check restored >out & wait $!' /dev/null").Text);
    }

    [Theory]
    [InlineData("bash --norc -i", "source <(kvnode completion bash)")]
    [InlineData("zsh -fi", "kvnode completion zsh >_kvnode; fpath+=($PWD); autoload compinit; compinit -u -D")]
    [InlineData("fish --no-config -i", "kvnode completion fish | source")]
    public void TabCompletesSubcommandsFlagsValuesAndFiles(string shell, string setup)
    {
        _ = Tool.Require(shell.Split(' ')[0]);
        File.WriteAllText(_directory.Sub("some-backup"), "");

        // Control-A goes to the beginning of the completed line.
        File.WriteAllText(_directory.Sub("keys"), $"{setup}\nkvnode rest\tsome-b\t--backup-ad\tvi\t--compression=f\t\u0001echo >line \nexit\n");
        _ = Shell($"script -qc '{shell}' /dev/null <keys");
        Assert.Equal("kvnode restore some-backup --backup-addressing virtual --compression=false\n", File.ReadAllText(_directory.Sub("line")));
    }

    [Fact]
    public void AFileNamedHelpIsAFileOfSettings()
    {
        File.WriteAllText(_directory.Sub("help"), "timeout x\n");
        Assert.Contains("help:1: 'x' is not", Shell("! kvnode help").Errors, StringComparison.Ordinal);
    }

    private ToolResult Shell(string line) =>
        Tool.RunOk("bash", ["-c", $"cd '{_directory.Path}' && unset EDITOR VISUAL && export HOME=$PWD PATH=$PWD:$PATH TERM=xterm SHELL=/bin/sh && {line}"]);
}
