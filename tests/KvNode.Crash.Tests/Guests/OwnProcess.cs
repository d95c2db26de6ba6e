using System.Runtime.CompilerServices;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>Runs a test again in a process that does nothing else, and whose disk the test can break.</summary>
internal static class OwnProcess
{
    private const string Variable = "GUEST_TEST_DIRECTORY";

    /// <param name="faulty">Faults hit the paths that begin with this one, in the test's directory.</param>
    public static async Task RunAsync(Func<Task> test, string faulty = "bad", [CallerMemberName] string name = "")
    {
        if (Environment.GetEnvironmentVariable(Variable) is not null)
        {
            await test();
            Leftovers.ExpectNoMappedMemory();
            return;
        }

        using var directory = new TempDirectory("guest");
        var faults = new FaultControl(directory, directory.Sub(faulty));
        string[] assembly = Path.GetFileName(Environment.ProcessPath) == "dotnet" ? ["exec", typeof(OwnProcess).Assembly.Location] : [];
        using var child = new ChildProcess(new ChildStart
        {
            Program = "sh",
            Arguments = ["-c", "umask 0 && exec \"$@\"", "sh", Environment.ProcessPath!, .. assembly, "-noLogo", "-noColor", "-method", $"*.{name}"],
            Environment = new Dictionary<string, string>(faults.Environment, StringComparer.Ordinal)
            {
                [Variable] = directory.Path,

                // The memory of a second compilation would look like a leak.
                ["DOTNET_TC_CallCounting"] = "0",
            },
        });
        Assert.True(child.WaitForExit(TimeSpan.FromMinutes(5)) == 0, child.OutputText + child.ErrorText);
        Assert.Contains("Total: 1,", child.OutputText, StringComparison.Ordinal);
    }

    public static string PathOf(string name) => Path.Combine(Environment.GetEnvironmentVariable(Variable)!, name);

    /// <summary>As <see cref="FaultControl.Set"/>, and returns when the faults are in force.</summary>
    public static Task SetFaultsAsync(string faults)
    {
        File.WriteAllText(PathOf("faults.new"), faults);
        File.Move(PathOf("faults.new"), Environment.GetEnvironmentVariable("KVFAULT")!, overwrite: true);
        return Task.Delay(40);
    }
}
