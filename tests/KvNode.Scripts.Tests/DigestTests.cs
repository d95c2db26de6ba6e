using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>One digest over thousands of scripts: their replies, their steps and their memory.</summary>
/// <remarks>
/// Nodes run scripts for themselves, so every machine must have this digest. A change of the interpreter that changes it changes what
/// old log entries mean.
/// </remarks>
public sealed class DigestTests
{
    private const int Scripts = 3000;
    private const string Expected = "5397d30e778063a34cecc0ce75fd435ff6bad7f95eee8d9fd1da96ac80c6a194";

    [Fact]
    public void ScriptsHaveOneResultEverywhere()
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var scripts = new ScriptGenerator(seed: 1);
        var settings = new ScriptSettings { StepsMax = 20_000, BytesMax = 100_000, RandomSeed = 7, Protocol = 3 };
        for (var i = 0; i < Scripts; i++)
        {
            Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(scripts.Next()), out var script, out _));
            var outcome = script.Run(new SilentHost(), [], [], settings);
            Assert.Null(outcome.Defect);
            digest.AppendData(outcome.Reply);
            digest.AppendData(Encoding.ASCII.GetBytes($"{outcome.End} {outcome.Steps} {outcome.Bytes}\n"));
        }

        var actual = Convert.ToHexStringLower(digest.GetHashAndReset());
        Assert.True(actual == Expected, $"the digest is {actual}");
    }

    [Theory]
    [InlineData("DOTNET_EnableHWIntrinsic", "0")]
    [InlineData("DOTNET_TieredCompilation", "1")]
    public void ResultDoesNotDependOn(string feature, string value)
    {
        var start = new ProcessStartInfo("dotnet") { RedirectStandardOutput = true, UseShellExecute = false };
        string[] arguments =
        [
            "exec", typeof(DigestTests).Assembly.Location, "-noLogo", "-noColor", "-method",
            $"{typeof(DigestTests).FullName}.{nameof(ScriptsHaveOneResultEverywhere)}",
        ];
        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        start.Environment[feature] = value;
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, output);
        Assert.Contains("Total: 1", output, StringComparison.Ordinal);
    }
}
