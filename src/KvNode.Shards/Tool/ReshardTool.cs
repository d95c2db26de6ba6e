using KvNode.Commands;

namespace KvNode.Shards.Tool;

/// <summary><c>kvnode shards create</c>, <c>add</c>, <c>rebalance</c> and <c>drain</c>: makes a plan, prints it, carries it out, and checks the result.</summary>
/// <remarks>The tool is an ordinary client, and sends only commands that an operator could type.</remarks>
internal sealed class ReshardTool(ShardsOrder order, TextWriter output, TimeProvider time)
{
    private readonly NodeCalls _calls = new(order.Nodes[0]);
    private readonly Retries _retries = new(order.Patience, output, time);

    /// <returns>The process's exit code.</returns>
    public int Run(TextWriter errors)
    {
        var hasBegun = false;
        try
        {
            var survey = new Survey(order, _calls);
            if (_retries.Until(survey.MakePlan) is not { } plan)
            {
                output.WriteLine("Nothing to do: these nodes have no slots, and know no other shard.");
                return ExitCodes.Ok;
            }

            Print(plan, survey);
            RequireNoObstacle(plan, errors);
            if (order.IsDryRun)
            {
                output.WriteLine("This was a dry run, and nothing has changed.");
                return ExitCodes.Ok;
            }

            hasBegun = true;
            CarryOut(plan, survey.Reader);
            return ExitCodes.Ok;
        }
        catch (UnfinishedException e)
        {
            errors.WriteLine($"kvnode: {e.Message}");
            errors.WriteLine(hasBegun ? "The work is not done. The same command continues it." : "Nothing has changed.");
            return ExitCodes.NotDone;
        }
    }

    private static string Describe(IEnumerable<Shard> shards) => shards.ToArray() switch
    {
        [var only] => $"one cluster, {only.Name}, has all slots",
        var all => $"{all.Length} shards have {string.Join(", ", all.Select(static shard => shard.Slots.Count))} slots",
    };

    private static void RequireResult(Plan plan, Layout layout)
    {
        if (plan.After.FirstOrDefault(shard => layout.Find(shard.Name)?.Slots.Equals(shard.Slots) != true) is { } other)
        {
            throw new UnfinishedException($"shard {other.Name} does not have the slots of the plan, because another client has changed the shards");
        }
    }

    private void Print(Plan plan, Survey survey)
    {
        output.WriteLine(plan.IsEmpty ? "Nothing to do." : "Plan:");
        foreach (var step in plan.Describe())
        {
            output.WriteLine($"  {step}");
        }

        if (order.Action is ShardsAction.Create or ShardsAction.Add && !plan.IsEmpty)
        {
            output.WriteLine(_retries.Until(() => survey.DescribeSpread(survey.Reader.Read())));
        }

        foreach (var warning in plan.Warnings)
        {
            output.WriteLine($"WARNING: {warning}");
        }
    }

    /// <summary>A run that continues another one only warns. Half-formed shards would help nobody, and the first MEET has fixed the prefixes already.</summary>
    private void RequireNoObstacle(Plan plan, TextWriter errors)
    {
        if (plan.Formed is [])
        {
            return;
        }

        var standalone = plan.Before.Shards is [var only] ? only.Leader!.Address : null;
        string[] members = [.. plan.Shards.SelectMany(static shard => shard.Members).Select(static member => member.Address)];
        var found = _retries.Until(() => new ObstacleSurvey(_calls, order.Accepted).Find(members, standalone));
        if (found.Print(order.Accepted, mayRefuse: !plan.IsContinued, output, errors) is { } refusal)
        {
            throw new UnfinishedException(refusal);
        }
    }

    private void CarryOut(Plan plan, LayoutReader reader)
    {
        var membership = new Membership(_calls, reader, _retries, output);
        var migrations = new Migrations(_calls, reader, _retries, output);
        membership.Form(plan.Formed);
        migrations.AwaitRunning(plan.Before.Running);
        migrations.Run(plan.Moves);
        membership.AnnounceRemoval(plan.Removed);
        Array.ForEach(plan.Removed, membership.Remove);
        RequireResult(plan, _retries.Until(reader.Read));
        output.WriteLine($"Done: {Describe(plan.After)}.");
    }
}
