namespace KvNode.Simulation.Front;

/// <summary>One command of a client, and its reply.</summary>
/// <param name="Written">The value of a write; 0 deletes. Null: it reads.</param>
internal sealed record FrontOperation(int[] Keys, int? Written = null)
{
    /// <summary>A page is short only if no later key exists, so its reply narrows the keys that it speaks of.</summary>
    public Dictionary<int, int> Read { get; } = [];

    public bool IsLoose => Keys is [var key] && ModelKeys.IsLoose(key);

    /// <summary>False: RETRY or SHARDDOWN. Null: UNKNOWN.</summary>
    public bool? HasSucceeded { get; set; }

    /// <summary>The moments at which a shard has committed the write.</summary>
    public List<int> Commits { get; } = [];

    public bool IsOrderedWith(FrontOperation other) =>
        (!IsLoose && !other.IsLoose) || Keys.Any(key => other.Keys.Any(its => ModelKeys.SlotOf(key) == ModelKeys.SlotOf(its)));

    public override string ToString() =>
        $"{(Written is null ? $"read {string.Join(' ', Read)}" : $"write [{Keys[0]}, {Written}] at {string.Join(' ', Commits)}")}: {HasSucceeded?.ToString() ?? "unknown"}";
}

/// <summary>Each state that one cluster would have had, and the judge of the replies. A <em>moment</em> is the number of the writes that were committed.</summary>
/// <remarks>A write takes effect when its shard commits it, and a read must show a moment between its call and its reply. That implies linearizability.</remarks>
internal sealed class FrontHistory
{
    private readonly List<int[]> _states = [new int[ModelKeys.Count]];
    private readonly List<FrontOperation> _writes = [];

    public int Now => _states.Count - 1;

    public void Commit(FrontOperation write)
    {
        int[] values = [.. _states[^1]];
        values[write.Keys[0]] = write.Written!.Value;
        _states.Add(values);
        write.Commits.Add(Now);
        _writes.Add(write);
        Expect.That(write.HasSucceeded != false, "no effect", $"{write}");
        Expect.That(write.Commits.Count == 1, "at most once", $"{write}");
    }

    /// <summary>Judges the commands that a client has sent together, when it has all replies.</summary>
    public void Judge(IReadOnlyList<FrontOperation> pipeline, int called)
    {
        var moments = new List<(FrontOperation Operation, int Moment)>();
        foreach (var operation in pipeline.Where(static operation => operation.HasSucceeded == true))
        {
            var first = moments.Where(earlier => earlier.Operation.IsOrderedWith(operation)).Select(static earlier => earlier.Moment).Append(called).Max();
            if (operation.Written is null)
            {
                Expect.That(FindMoment(operation, called) >= 0, "one moment", $"no moment from {called} to {Now} has {operation}");
            }
            else
            {
                Expect.That(operation.Commits.Count == 1, "lost write", $"{operation}");
            }

            var moment = operation.Written is null ? FindMoment(operation, first) : operation.Commits[0];
            Expect.That(moment >= (operation.Written is null ? first : first + 1), "order", $"{operation} is too early in:\n{string.Join('\n', pipeline)}");
            moments.Add((operation, moment));
        }
    }

    /// <summary>Follows the last command of the last session.</summary>
    public void JudgeRefusals() => _writes.ForEach(static write => Expect.That(write.HasSucceeded != false, "no effect", $"{write}"));

    private int FindMoment(FrontOperation read, int first) => _states.FindIndex(first, values => read.Read.All(pair => values[pair.Key] == pair.Value));
}
