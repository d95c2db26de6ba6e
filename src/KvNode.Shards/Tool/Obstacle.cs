using KvNode.Shards.Overview;

namespace KvNode.Shards.Tool;

/// <summary>Something that works today, and would fail or be unsafe with the new shards.</summary>
/// <param name="Effect">The harm that the growth would do.</param>
/// <param name="Examples">The lines that show where.</param>
internal sealed record Obstacle(ObstacleName Name, string Effect, string[] Examples, string Remedy)
{
    public bool OnlyWarns { get; init; }

    /// <summary>As <c>--accept</c> takes it.</summary>
    public string Word => Name.ToString().ToLowerInvariant();

    public void Print(string verdict, TextWriter output)
    {
        output.WriteLine($"{verdict} {Word}: {Effect}");
        Array.ForEach(Examples, example => output.WriteLine($"  {example}"));
        output.WriteLine($"  Remedy: {Remedy}");
    }
}

/// <summary>The one list that <c>kvnode shards check</c>, <c>create</c> and <c>add</c> judge by.</summary>
/// <param name="Forecast">Null: the cluster has shards, or does not show it.</param>
internal sealed record ObstacleList(Obstacle[] Obstacles, ForecastReport? Forecast)
{
    /// <param name="mayRefuse">False: each obstacle is only a warning.</param>
    /// <param name="refusals">Gets the obstacles that stop the growth.</param>
    /// <returns>The reason not to go on; null: there is none.</returns>
    public string? Print(ObstacleName[] accepted, bool mayRefuse, TextWriter output, TextWriter refusals)
    {
        // A mistyped prefix refuses nothing, and spreads nothing.
        foreach (var prefix in Forecast?.UnusedPrefixes ?? [])
        {
            output.WriteLine($"WARNING: no key has the prefix {prefix} of spread-keys");
        }

        var stopping = Array.FindAll(Obstacles, obstacle => mayRefuse && !obstacle.OnlyWarns && !accepted.Contains(obstacle.Name));
        foreach (var obstacle in Obstacles.Except(stopping))
        {
            obstacle.Print(accepted.Contains(obstacle.Name) ? "ACCEPTED" : "WARNING", output);
        }

        if (stopping is [])
        {
            return null;
        }

        Array.ForEach(stopping, obstacle => obstacle.Print("OBSTACLE", refusals));
        var words = string.Join(',', stopping.Select(static obstacle => obstacle.Word));
        return Array.Exists(stopping, static obstacle => obstacle.Name == ObstacleName.Data)
            ? $"the cluster is not ready for more shards. Apply the remedy of {words}"
            : $"the cluster is not ready for more shards. Apply each remedy, or take the effects with --accept {words}";
    }
}
