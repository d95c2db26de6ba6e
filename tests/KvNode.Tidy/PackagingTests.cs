using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Tidy;

/// <summary>What the packages say of exit codes and flags is what the program does.</summary>
public sealed partial class PackagingTests
{
    private const string Packaging = "src/KvNode.Server/Packaging/";

    /// <summary>Codes after which the same command may succeed a little later.</summary>
    private static readonly int[] WorthARestart =
        [ExitCodes.Internal, ExitCodes.System, ExitCodes.InputOutput, ExitCodes.InUse];

    [Fact]
    public void TheServiceRestartsAfterTheExitCodesWhereThatCanHelp()
    {
        var line = SourceTree.Read(Packaging + "kvnode.service").Split('\n')
            .Single(static line => line.StartsWith("RestartPreventExitStatus=", StringComparison.Ordinal));
        var prevented = line.Split('=')[1].Split(' ').Select(static code => int.Parse(code, CultureInfo.InvariantCulture));

        // A new code must be put on one of the two sides.
        Assert.Equal(
            ExitCodes.Table.Select(static row => row.Code).Where(static code => code is not (ExitCodes.Ok or ExitCodes.Differs)),
            prevented.Concat(WorthARestart).Order());
    }

    [Fact]
    public void TheServicesSettingsAreFlagsOfTheProgram()
    {
        var flags = new CommandLine(static _ => null).Settings.Select(static setting => setting.Variable).ToArray();
        var settings = Variable().Matches(SourceTree.Read(Packaging + "kvnode.default")).Select(static match => match.Value).ToArray();
        Assert.Contains("KVNODE_ADDR", settings);
        Assert.All(settings, setting => Assert.Contains(setting, flags));
        Assert.Contains("\nKVNODE_ADDR=127.0.0.1:", SourceTree.Read(Packaging + "kvnode.default"), StringComparison.Ordinal);
    }

    /// <summary>Without a tag Kubernetes pulls "latest" from a public registry, and not the image that was built.</summary>
    [Fact]
    public void ComposeAndTheChartRunTheImageOfThisVersion()
    {
        var version = typeof(ExitCodes).Assembly.GetName().Version!.ToString(3);
        Assert.Contains($"--tag kvnode:{version} ", SourceTree.Read("deploy/Dockerfile"), StringComparison.Ordinal);
        Assert.Contains($" image: kvnode:{version}\n", SourceTree.Read("deploy/compose.yaml"), StringComparison.Ordinal);
        Assert.Contains($"\nversion: {version}\nappVersion: {version}\n", SourceTree.Read("deploy/chart/Chart.yaml"), StringComparison.Ordinal);
    }

    /// <summary>A chart reads only files of its own folder. <c>KVNODE_REWRITE=1</c> writes the copy again.</summary>
    [Fact]
    public void TheChartHasTheAlertsOfThePages()
    {
        const string Copy = "deploy/chart/files/alerts.yml";
        if (Environment.GetEnvironmentVariable("KVNODE_REWRITE") == "1")
        {
            File.WriteAllText(Path.Combine(Repository.Root, Copy), SourceTree.Read("docs/alerts.yml"));
        }

        Assert.Equal(SourceTree.Read("docs/alerts.yml"), SourceTree.Read(Copy));
    }

    [Fact]
    public void TheChartHasTheLicense() => Assert.Equal(SourceTree.Read("LICENSE"), SourceTree.Read("deploy/chart/LICENSE"));

    [Fact]
    public void TheImageKnowsThePublicAuthorities() => Assert.Contains(
        SourceTree.Read("deploy/Dockerfile").Split('\n'),
        static line => line.StartsWith("RUN apt-get ", StringComparison.Ordinal) && line.Contains(" ca-certificates", StringComparison.Ordinal));

    [GeneratedRegex(@"\bKVNODE_[A-Z_]+\b")]
    private static partial Regex Variable();
}
