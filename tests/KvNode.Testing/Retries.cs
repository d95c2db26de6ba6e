using System.Runtime.CompilerServices;

namespace KvNode.Testing;

/// <summary>Records each retry that a test uses, on the console and in the file that <c>KVNODE_RETRIES</c> names.</summary>
public static class Retries
{
    public const int AttemptsMax = 5;

    private const int OpenAttemptsMax = 1000;

    private static readonly AsyncLocal<string?> OwnPath = new();

    /// <summary>Records the retries of the calling test in another file, so that the summary of the run does not list them.</summary>
    public static void RedirectTo(string path) => OwnPath.Value = path;

    public static void Note(string reason, [CallerMemberName] string test = "", [CallerFilePath] string file = "")
    {
        var line = $"{Path.GetFileNameWithoutExtension(file)}.{test}: {reason.ReplaceLineEndings(" ")}";
        Console.WriteLine($"retry of {line}");
        if ((OwnPath.Value ?? Environment.GetEnvironmentVariable("KVNODE_RETRIES")) is { Length: > 0 } path)
        {
            using var writer = new StreamWriter(OpenLocked(path));
            writer.WriteLine(line);
        }
    }

    /// <summary>Several processes share the file, and .NET does not append atomically.</summary>
    private static FileStream OpenLocked(string path)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.None);
            }
            catch (IOException) when (attempt < OpenAttemptsMax && File.Exists(path))
            {
                Thread.Sleep(10);
            }
        }
    }
}
