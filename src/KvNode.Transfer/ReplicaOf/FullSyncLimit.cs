using System.Globalization;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Stops a full sync whose keys exceed <c>maxmemory</c>, before they replace the cluster's own. Each attempt makes the source write all its keys.
/// So the log remembers the stop, and no leader tries again under the same limit.</summary>
/// <remarks>PERSISTED: the <see cref="Source"/> stays in <see cref="SourcePhase.Copy"/>, and its id is <c>oversize-BYTES-LIMIT</c>. No link uses the id of
/// that phase.</remarks>
internal static class FullSyncLimit
{
    private const string Mark = "oversize";

    private static readonly TimeSpan CountPause = TimeSpan.FromMilliseconds(10);

    /// <returns>Null: the last full sync was not stopped.</returns>
    public static OversizeLoad? StopOf(Source source) => source.Phase == SourcePhase.Copy && source.Id.Split('-') is [Mark, var bytes, var bytesMax]
        ? new OversizeLoad(long.Parse(bytes, CultureInfo.InvariantCulture), long.Parse(bytesMax, CultureInfo.InvariantCulture))
        : null;

    public static string Describe(OversizeLoad stop) => $"{stop.Problem}. The cluster keeps its own keys, and repeats the full sync when maxmemory changes";

    /// <summary>Call it when all keys of the file are added. Only then is the value known that the operator has to set.</summary>
    /// <exception cref="SourceException">The keys do not fit, and are dropped.</exception>
    public static void RequireRoom(IFeatureHost host, SourceLog log, CancellationToken stopping)
    {
        log.Commit(log.Position);
        var size = host.Store.Size;
        while (BytesMaxOf(host) > 0 && !size.IsExact && size.IsExactAfterFlush)
        {
            if (stopping.WaitHandle.WaitOne(CountPause))
            {
                throw new SourceException("the link has ended");
            }
        }

        // The keys that clients see now will be gone.
        if (OversizeLoad.Find(size.Bytes - size.KeyBytes, BytesMaxOf(host)) is { } stop)
        {
            // A new position in this phase drops the keys that were copied.
            log.Commit(log.Position with { Id = string.Create(CultureInfo.InvariantCulture, $"{Mark}-{stop.Bytes}-{stop.BytesMax}"), Offset = 0 });
            throw new SourceException(Describe(stop));
        }
    }

    private static long BytesMaxOf(IFeatureHost host) => ClusterSettings.Of(host.Store).MaxMemoryBytes;
}
