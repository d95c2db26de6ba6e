using KvNode.Commands;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Queries;

/// <summary>An index has an expired field of a hash until the leader's step removes it. A query indexes such hashes anew, in its own memory.</summary>
internal static class StaleDocuments
{
    /// <returns>Null: no document has such a field.</returns>
    public static IndexPatch? PatchFor(KeyspaceView view, Schema schema, QueryBudget budget)
    {
        if (schema.IsJson)
        {
            return null;
        }

        IndexPatch? patch = null;
        DocumentRecords? document = null;
        for (var due = view.FindExpiredItems(from: null, CommandLimits.DueFieldKeysMax); ; due = view.FindExpiredItems(due.Next, CommandLimits.DueFieldKeysMax))
        {
            foreach (var (database, key) in due.Keys)
            {
                budget.Spend(SearchLimits.LookupSteps);
                if (database == 0 && schema.Covers(key))
                {
                    patch ??= new IndexPatch(new IndexItems(view, schema.Name));
                    document ??= new DocumentRecords();
                    Reindex(view, schema, key, document, patch);
                    budget.Spend((schema.Fields.Length * SearchLimits.LookupSteps) + document.Postings.Count);
                    budget.Spend((document.FilterOf(schema)?.Work ?? 0) / WorkMeter.VisitPrice);
                    budget.Fit(patch.Bytes);
                }
            }

            if (due.Next is null)
            {
                budget.Hold(patch?.Bytes ?? 0);
                return patch;
            }

            budget.Spend(SearchLimits.PromptStepsMax);
        }
    }

    private static void Reindex(KeyspaceView view, Schema schema, byte[] key, DocumentRecords document, IndexPatch patch)
    {
        using var paused = view.Meter.Pause();
        using var writer = new IndexWriter(patch);

        // A FILTER may accept a hash only without the field.
        if (writer.Knows(key) || schema.Filter is not null)
        {
            document.Read(view, schema, key, FieldSet.All);
            writer.Update(schema, key, document, hasTextRecords: true);
        }
    }
}
