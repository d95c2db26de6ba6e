using System.Runtime.InteropServices;

namespace KvNode.Testing;

/// <summary>Where the checkout and the built program are.</summary>
public static class Repository
{
    /// <summary>Path of a program to test instead of the one that was built with the tests.</summary>
    public const string BinaryVariable = "KVNODE_BIN";

    // The program finds a .NET outside the usual places only by this variable.
    static Repository() => Environment.SetEnvironmentVariable(
        "DOTNET_ROOT", Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "..", "..", "..")));

    /// <summary>The folder with KvNode.sln.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>The program under test. A project that starts it references KvNode.Server, so it is as new as the tests.</summary>
    public static string NodeBinary => Find(BinaryVariable, "KvNode.Server");

    /// <summary>The program with the rights of the test, also where <see cref="NodeBinary"/> is confined.</summary>
    public static string UnconfinedNodeBinary => Environment.GetEnvironmentVariable("KVNODE_UNCONFINED_BIN") ?? NodeBinary;

    /// <summary>The program as its next version might be: one cluster level higher, with one command more. KvNode.Cluster.Tests builds it.</summary>
    public static string NextNodeBinary => Find("KVNODE_NEXT_BIN", "KvNode.Server.next");

    /// <summary>The service of <c>samples</c>. KvNode.Embedded.Tests builds it.</summary>
    public static string SampleBinary => Find("KVNODE_SAMPLE_BIN", "Orders", "Orders");

    private static string FindRoot()
    {
        for (var at = new DirectoryInfo(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            if (File.Exists(Path.Combine(at.FullName, "KvNode.sln")))
            {
                return at.FullName;
            }
        }

        throw new FileNotFoundException($"no KvNode.sln above {AppContext.BaseDirectory}");
    }

    private static string Find(string variable, string project, string program = "kvnode")
    {
        // Each project's output is in bin/PROJECT/CONFIGURATION.
        var tests = new DirectoryInfo(AppContext.BaseDirectory);
        var built = Path.Combine(tests.FullName, "..", "..", project, tests.Name, program);
        var path = Path.GetFullPath(Environment.GetEnvironmentVariable(variable) ?? built);
        return File.Exists(path) ? path : throw new FileNotFoundException($"{path} is not there: run dotnet build, or set {variable}");
    }
}
