using System.Globalization;
using System.IO.Pipelines;
using System.Net;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Hosting;

/// <summary>KvNode.Embedded finds these methods by their names, in a load context of its own. So only types of the framework may pass.</summary>
internal static class LibraryEntry
{
    static LibraryEntry() => Features.Install();

    public static async Task<(IPEndPoint EndPoint, Task Completion, Func<string?> Problem, Func<ValueTask> Stop)> StartAsync(
        string[] flags, ILogger log, CancellationToken cancellation)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        var node = await LibraryNode.StartAsync(flags, log, cancellation);
        return (node.EndPoint, node.Completion, node.Problem, node.DisposeAsync);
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
