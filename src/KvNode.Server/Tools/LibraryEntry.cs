using System.Globalization;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Tools;

/// <summary>KvNode.Embedded finds these methods by their names, in a load context of its own. So only types of the framework may pass.</summary>
internal static class LibraryEntry
{
    static LibraryEntry() => Features.Install();

    public static async Task<(IPEndPoint EndPoint, string ConnectionString, Task Completion, Func<string?> Problem, Func<ValueTask> Stop,
        Func<bool> IsStopping, Func<bool> IsLeader, ChannelReader<bool> RoleNews, Func<string> ReadMetrics)> StartAsync(
        string[] flags, ILogger log, CancellationToken cancellation)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        var node = await LibraryNode.StartAsync(flags, log, cancellation);
        return (node.EndPoint, node.ConnectionString, node.Completion, node.Problem, node.DisposeAsync, node.IsStopping, node.IsLeader, node.RoleNews, node.ReadMetrics);
    }

    /// <summary>Checks the flags as a start does, and opens no port or directory.</summary>
    /// <exception cref="ArgumentException">A flag is unknown or wrong.</exception>
    public static void CheckFlags(string[] flags)
    {
        var culture = CultureInfo.CurrentCulture;
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        try
        {
            _ = LibraryNode.OptionsOf(flags);
        }
        finally
        {
            CultureInfo.CurrentCulture = culture;
        }
    }

    /// <remarks>The conversion blocks, and a stream such as an HTTP response allows only asynchronous writes. A pipe joins the two.</remarks>
    public static async Task WriteCommandsAsync(string path, Stream output, CancellationToken cancellation)
    {
        await using var file = ParseSnapshot.OpenFile(path);
        var pipe = new Pipe();
        var converting = Task.Factory.StartNew(() => WriteCommands(file, pipe.Writer), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            await pipe.Reader.CopyToAsync(output, cancellation);
            await output.FlushAsync(cancellation);
        }
        catch
        {
            // The conversion ends at its next read or write.
            await file.DisposeAsync();
            await pipe.Reader.CompleteAsync(new OperationCanceledException());
            await converting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        await pipe.Reader.CompleteAsync();
        await converting;
    }

    private static void WriteCommands(FileStream file, PipeWriter writer)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        using var output = writer.AsStream();
        try
        {
            if (ParseSnapshot.Write(file, output, TextWriter.Null, SnapshotDialect.Auto, slots: null) is { } gap)
            {
                throw new InvalidDataException($"'{file.Name}': {gap}");
            }
        }
        catch (SnapshotFormatException e)
        {
            throw new InvalidDataException($"'{file.Name}': {e.Message}", e);
        }
    }
}
