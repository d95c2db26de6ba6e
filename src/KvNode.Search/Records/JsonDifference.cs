using KvNode.Commands.Types.Json;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>Finds the fields of a schema whose matches a write of JSON changes. Apply thread.</summary>
/// <remarks>It runs within the write, where no budget holds. So all comparisons of one command share a bound of their own.</remarks>
internal sealed class JsonDifference
{
    private readonly WorkMeter _before = new();
    private readonly WorkMeter _after = new();
    private long _revision;

    /// <param name="change">A document has one member, so the view still shows it as it was.</param>
    /// <param name="work">Of the paths in the new text.</param>
    public FieldSet Find(Schema schema, in MemberChange change, out long work)
    {
        if (_revision != change.View.Revision)
        {
            _revision = change.View.Revision;
            _before.Start(SearchLimits.ComparisonWorkMax);
            _after.Start(SearchLimits.ComparisonWorkMax);
        }

        work = 0;
        var old = change.View.Json(change.Key).Read(_before);
        if (change.Value.IsEmpty || old.Bytes.IsEmpty || Math.Max(_before.Work, _after.Work) > SearchLimits.ComparisonWorkMax)
        {
            return FieldSet.All;
        }

        var (changed, workBefore) = (default(FieldSet), _after.Work);
        try
        {
            foreach (var field in schema.Fields)
            {
                changed = HaveEqualMatches(old, new JsonText(change.Value, _after), field.Path!) ? changed : changed.With(field);
            }
        }
        catch (OverBudgetException)
        {
            return FieldSet.All;
        }

        work = _after.Work - workBefore;
        return changed;
    }

    private static bool HaveEqualMatches(JsonText before, JsonText after, JsonPath path)
    {
        if (JsonPathWalk.Find(before, path, out var had) is not null || JsonPathWalk.Find(after, path, out var has) is not null || had.Count != has.Count)
        {
            return false;
        }

        for (var i = 0; i < had.Count; i++)
        {
            if (!before.At(had[i]).Bytes.SequenceEqual(after.At(has[i]).Bytes))
            {
                return false;
            }
        }

        return true;
    }
}
