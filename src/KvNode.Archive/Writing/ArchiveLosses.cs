using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>Counts each time that this node finds a part of the archive damaged or gone. A full backup ends the error, and the lost moments stay lost.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class ArchiveLosses(ILogger log)
{
    private long _count;
    private volatile string _last = "";

    public long Count => Interlocked.Read(ref _count);

    public string Last => _last;

    /// <summary>For a loss that has a log line of its own.</summary>
    public void Add(string loss)
    {
        _last = loss;
        _ = Interlocked.Increment(ref _count);
    }

    public void Report(string loss)
    {
        Add(loss);
        ArchiveLog.Lost(log, loss);
    }
}
