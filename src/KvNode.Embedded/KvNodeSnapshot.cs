namespace KvNode.Embedded;

/// <summary>Reads backups. It needs no running node.</summary>
public static class KvNodeSnapshot
{
    /// <summary>Writes a snapshot as the RESP commands that recreate its data, as <c>kvnode --parse-snapshot</c> does.</summary>
    /// <remarks>It verifies the whole file first, so a damaged one gives no output.</remarks>
    /// <param name="path">A <c>state.bin</c> or its directory, or a <c>dump.kvnode</c>. Snapshots of the original kvnode work too.</param>
    /// <param name="output">Gets only asynchronous writes. It is flushed, and stays open.</param>
    /// <param name="cancellationToken">Ends the work, and leaves the output incomplete.</param>
    /// <returns>A task that completes when all commands are written.</returns>
    /// <exception cref="InvalidDataException">The file is damaged or no snapshot. Or it is a shard's, and the output lacks slots that were being handed over.</exception>
    /// <exception cref="IOException">The file is missing or cannot be read.</exception>
    public static Task WriteRedisCommandsAsync(string path, Stream output, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        ArgumentNullException.ThrowIfNull(output);
        var write = ProgramContext.Method<Func<string, Stream, CancellationToken, Task>>("WriteCommandsAsync");
        return Task.Run(() => write(path, output, cancellationToken), cancellationToken);
    }
}
