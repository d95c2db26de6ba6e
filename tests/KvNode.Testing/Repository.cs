namespace KvNode.Testing;

/// <summary>Where the checkout and the built program are.</summary>
public static class Repository
{
    /// <summary>Path of a program to test instead of the one built in this checkout.</summary>
    public const string BinaryVariable = "KVNODE_BIN";

    /// <summary>The folder with KvNode.sln.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>The program under test.</summary>
    public static string NodeBinary =>
        Find(Environment.GetEnvironmentVariable(BinaryVariable) ?? Path.Combine(Root, "artifacts", "kvnode", "kvnode"));

    /// <summary>The program with the rights of the test, also where <see cref="NodeBinary"/> is confined.</summary>
    public static string UnconfinedNodeBinary => Environment.GetEnvironmentVariable("KVNODE_UNCONFINED_BIN") ?? NodeBinary;

    /// <summary>The program as its next version might be: one cluster level higher, with one command more. Built by test.sh.</summary>
    public static string NextNodeBinary =>
        Find(Environment.GetEnvironmentVariable("KVNODE_NEXT_BIN") ?? Path.Combine(Root, "artifacts", "kvnode-next", "kvnode"));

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

    private static string Find(string path) => File.Exists(path)
        ? path
        : throw new FileNotFoundException($"{path} is not there: run ./test.sh first, or set {BinaryVariable}");
}
