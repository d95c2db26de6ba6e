using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Shards.Tool;

/// <summary>Queues migrations at their sources, and follows each job to its end.</summary>
/// <remarks>All jobs are queued at once, so they go on without the tool. A source's log has its jobs, so the tool finds them again at the next leader.</remarks>
internal sealed class Migrations(NodeCalls calls, LayoutReader reader, Retries retries, TextWriter output)
{
    private static readonly TimeSpan ProgressPeriod = TimeSpan.FromSeconds(5);

    /// <exception cref="UnfinishedException">A job has failed or was cancelled, or its source does not answer.</exception>
    public void AwaitRunning(Move[] moves)
    {
        var layout = retries.Until(reader.Read);
        Await([.. moves.Select(move => new Followed(move, layout.Require(move.Source), after: ""))]);
    }

    /// <inheritdoc cref="AwaitRunning"/>
    public void Run(Move[] moves)
    {
        // A source keeps only so many jobs.
        var waves = moves.GroupBy(static move => move.Source, StringComparer.Ordinal).SelectMany(static own => own.Chunk(ShardLimits.MoveJobsMax).Index())
            .GroupBy(static chunk => chunk.Index, static chunk => chunk.Item);
        foreach (var wave in waves)
        {
            var layout = retries.Until(reader.Read);
            List<Followed> jobs = [.. wave.SelectMany(own => Queue(own, layout))];
            output.WriteLine("The moves are queued, and go on if this command is interrupted. CLUSTER CANCELSLOTMIGRATIONS at a source ends them.");
            Await(jobs);
        }
    }

    /// <param name="moves">They have one source, which takes all or none.</param>
    private IEnumerable<Followed> Queue(Move[] moves, Layout layout)
    {
        var source = layout.Require(moves[0].Source);
        var newest = retries.Until(() => JobsOf(source)).Select(static job => job.Name).Max(StringComparer.Ordinal) ?? "";
        var followed = Array.ConvertAll(moves, move => new Followed(move, source, newest));
        retries.Until(() =>
        {
            // An earlier attempt may have lost only its reply.
            if (followed[0].FindIn(JobsOf(source)) is null)
            {
                var groups = moves.SelectMany(move => GroupOf(move, layout.Require(move.Target)));
                calls.Change(LeaderOf(source).Address, ["CLUSTER", "MIGRATESLOTS", .. groups]);
            }
        });
        return followed;
    }

    private string[] GroupOf(Move move, Shard target) =>
        ["SLOTSRANGE", .. move.Slots.Ranges.SelectMany(static range => (string[])[$"{range.First}", $"{range.Last}"]), "NODE", LeaderOf(target).Id];

    /// <summary>A failure does not end the wait, because the other jobs go on.</summary>
    private void Await(List<Followed> open)
    {
        var failures = new List<string>();
        for (var pause = TimeSpan.Zero; open.Count > 0;)
        {
            pause = retries.Pause(pause);
            foreach (var own in open.GroupBy(static one => one.Source).ToArray())
            {
                foreach (var (followed, job) in retries.Until(() => Look(own.Key, own)))
                {
                    Report(followed, job);
                    if (job.State is "failed" or "cancelled")
                    {
                        failures.Add($"the move of {followed.Move} {(job.State == "failed" ? "has failed" : "was cancelled")}: {job.Message}");
                    }

                    if (job.State is "failed" or "cancelled" or "success")
                    {
                        _ = open.Remove(followed);
                    }
                }
            }
        }

        if (failures.Count > 0)
        {
            throw new UnfinishedException(string.Join("; ", failures));
        }
    }

    private (Followed Followed, Job Job)[] Look(Shard source, IEnumerable<Followed> own)
    {
        var jobs = JobsOf(source);
        return [.. own.Select(one => (one, one.FindIn(jobs) ?? throw new IOException($"shard {source.Name} does not list the move of {one.Move}")))];
    }

    /// <summary>Prints each change of the state or the message, and in between the progress of the copy.</summary>
    private void Report(Followed followed, Job job)
    {
        var state = job.Message.Length == 0 ? job.State : $"{job.State} ({job.Message})";
        var isDue = job.Progress.Length > 0 && retries.Time.GetElapsedTime(followed.ShownAt) >= ProgressPeriod;
        if (state != followed.Shown || isDue)
        {
            output.WriteLine($"{followed.Move}: {state}{job.Progress}");
            followed.Shown = state;
            followed.ShownAt = retries.Time.GetTimestamp();
        }
    }

    private Member LeaderOf(Shard shard) => calls.FindLeader(shard, shard.Id).Self;

    /// <summary>Only the leader knows the progress.</summary>
    private Job[] JobsOf(Shard source) =>
        [.. calls.Ask(LeaderOf(source).Address, "CLUSTER", "GETSLOTMIGRATIONS").Items.Where(static job => job.ValueOf("operation") == "EXPORT").Select(Job.Parse)];

    /// <param name="Name">A later job of one source has a greater name.</param>
    /// <param name="Progress">Empty unless it is copying.</param>
    private sealed record Job(string Name, SlotSet Slots, string State, string Message, string Progress)
    {
        public static Job Parse(ServerReply reply)
        {
            var (state, progress) = (reply.ValueOf("state") ?? "", "");
            if (state == "copying" && reply.ValueOf("percent") is [not '-', ..] percent)
            {
                var timeLeft = reply.ValueOf("seconds_left") is [not '-', ..] seconds ? $", about {seconds} s left" : "";
                progress = $", {percent} %{timeLeft}";
            }

            return new Job(reply.ValueOf("name") ?? "", SlotSet.Parse(reply.ValueOf("slot_ranges") ?? ""), state, ByteText.Decode(reply.ValueOf("message") ?? ""), progress);
        }
    }

    /// <param name="after">The name of the source's newest job before this one. An older job of the same slots may have failed.</param>
    private sealed class Followed(Move move, Shard source, string after)
    {
        public Move Move => move;

        public Shard Source => source;

        public string Shown { get; set; } = "queued";

        public long ShownAt { get; set; }

        public Job? FindIn(Job[] jobs) =>
            jobs.Where(job => job.Slots.Equals(Move.Slots) && string.CompareOrdinal(job.Name, after) > 0).MaxBy(static job => job.Name, StringComparer.Ordinal);
    }
}
