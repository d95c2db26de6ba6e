using KvNode.Search.Records;
using KvNode.Storage;

namespace KvNode.Search.Indexes;

/// <summary>Tells a query that waits for a backfill when to run again.</summary>
/// <param name="name">As the query has it. It may come to mean another index.</param>
/// <param name="readyFields">So many were too few for the query.</param>
internal sealed class BackfillWatch(SearchFeature search, string name, int readyFields)
{
    private long? _missingSinceMs;

    public bool IsOver(KeyspaceView view)
    {
        if (search.Find(view, name) is not { } schema)
        {
            _missingSinceMs ??= Environment.TickCount64;
            return Environment.TickCount64 - _missingSinceMs >= SearchLimits.RecreationMilliseconds;
        }

        _missingSinceMs = null;
        var ready = new IndexItems(view, schema.Name).State!.Value.ReadyFields;
        return ready > readyFields || ready == schema.Fields.Length;
    }
}
