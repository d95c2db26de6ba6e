using System.Globalization;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A node with 256 MiB, whose process fails beyond twice as much.</summary>
internal static class SmallNode
{
    public const long MemoryBytes = 256 << 20;

    public static string[] Limited { get; } = ["sh", "-c", "ulimit -d 524288; exec \"$@\"", "sh"];

    public static TimeSpan Patience { get; } = TimeSpan.FromMinutes(3);

    public static NodeProcess Start(string directory, params string[] arguments) =>
        NodeProcess.Start(new NodeOptions { DataDirectory = directory, Launcher = Limited, Arguments = ["--memory", "256mb", .. arguments], StartTimeout = Patience });

    public static long NumberOf(string info, string field) => long.Parse(
        info.Split("\r\n").Single(line => line.StartsWith($"{field}:", StringComparison.Ordinal)).AsSpan(field.Length + 1), CultureInfo.InvariantCulture);

    /// <summary>Runs something at each of several new connections, all at once.</summary>
    public static void WithClients(NodeProcess node, int count, Action<RespClient> run) => Task.WaitAll([.. Enumerable.Range(0, count).Select(_ => OnThread(() =>
    {
        using var client = node.Connect(Patience);
        run(client);
    }))]);

    public static Task OnThread(Action run) => Task.Factory.StartNew(run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Sends all commands before it reads a reply.</summary>
    /// <returns>The distinct errors.</returns>
    public static HashSet<string> Pipeline(RespClient client, IEnumerable<RespArgument[]> commands)
    {
        var count = 0;
        foreach (var command in commands)
        {
            client.Send(command);
            count++;
        }

        client.Flush();
        var errors = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < count; i++)
        {
            if (client.ReadRaw() is [(byte)'-', ..] error)
            {
                _ = errors.Add(System.Text.Encoding.UTF8.GetString(error).TrimEnd());
            }
        }

        return errors;
    }
}
