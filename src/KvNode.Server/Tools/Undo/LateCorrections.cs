using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>Applies the deletions and TTLs that clients have sent after the tool had read the log, but before it wrote the keys. A logout must not be undone.</summary>
/// <remarks>The archive lags by some seconds, and a client may write the key in that time. So each correction asks for the revision that the log shows,
/// and one that fails is planned again from the next piece of the log. A key whose TTL is renewed every second never has that revision, and is left to
/// the operator. Its content cannot decide, because a client may have set an equal value.</remarks>
/// <param name="before">The log's content before this run wrote anything.</param>
internal sealed class LateCorrections(PastState past, LaterChanges before, PutBackTarget target, PutBackTally tally)
{
    // The arguments are the key's revision, and its new expiry time.
    private static readonly byte[] RetimeScript = Encoding.ASCII.GetBytes("""
        local key = KEYS[1]
        if redis.call('GETREV', key)[2] ~= tonumber(ARGV[1]) then return 0 end
        if ARGV[2] == '-1' then return redis.call('PERSIST', key) end
        return redis.call('PEXPIREAT', key, ARGV[2])
        """);

    // The keys that the last check has left as they are, each with the reason.
    private readonly List<(ReturnedKey Key, string Cause)> _open = [];

    /// <summary>Call it when the tool's writes are over.</summary>
    /// <param name="live">The result of <see cref="PastState.ReadLaterWrites"/>, which grows as this reads on.</param>
    /// <returns>Null, or the sentence for people that says what is left to do.</returns>
    public string? Run(LaterChanges live)
    {
        try
        {
            var keys = past.ReadOn(target.NowMs);
            tally.AddLatePartials(live);
            foreach (var key in keys.Where(key => !key.IsRevived && key.Lost > (before.Of(key.Database, key.Key)?.Lost ?? LostWrite.None)))
            {
                tally.AddLostWrite(key.Lost, key.Database, key.Key);
            }

            for (var check = 1; !TryCorrect(keys) && check < Limits.PutBackChecksMax; check++)
            {
                keys = past.ReadOn(target.NowMs);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"the tool cannot check whether clients have deleted some of them: {e.Message.TrimEnd('.')}. "
                + "If the cluster still writes this archive, remove the cause, and run the same command again";
        }

        _open.ForEach(open => tally.AddCorrection(Correction.Open, open.Key.Database, open.Key.Key, open.Cause));
        return _open.Count == 0 ? null : $"you must check {PutBackTally.Keys(_open.Count)} yourself, as named above";
    }

    /// <returns>False: a client's write has come in between, so the next piece of the log must decide.</returns>
    private bool TryCorrect(List<ReturnedKey> keys)
    {
        _open.Clear();
        _open.AddRange(keys.Where(static key => key is { IsRevived: true, IsChanged: true }).Select(static key =>
            (key, "one client had deleted it, and one has changed it after its return, so it has old and new content")));
        var isDone = true;
        foreach (var ofDatabase in Plan(keys.FindAll(static key => !key.IsChanged)).GroupBy(static step => step.Key.Database))
        {
            foreach (var batch in ofDatabase.Chunk(Limits.PutBackBatchKeys))
            {
                target.Run(ofDatabase.Key, batch.Select(static step => step.Request));
                foreach (var step in batch)
                {
                    isDone &= TryCount(step);
                }
            }
        }

        return isDone;
    }

    /// <returns>False: the step's condition has failed.</returns>
    private bool TryCount(Step step)
    {
        var (key, correction, reply) = (step.Key, step.Correction, step.Request.Reply!);
        if (reply.ToString() == "1")
        {
            tally.AddCorrection(correction, key.Database, key.Key);
            return true;
        }

        var missed = correction == Correction.Deleted ? "a client had deleted it" : "a client had given it another TTL";
        var obstacle = reply.IsError ? $"the cluster answers {PrintableText.Of(reply.ToString().TrimEnd('.'))}" : "clients keep writing it";
        _open.Add((key, $"{missed}, but {obstacle}"));
        return reply.IsError;
    }

    /// <summary>The right expiry time can depend on the key's old one, so this looks each key up in the earlier state.</summary>
    private List<Step> Plan(List<ReturnedKey> keys)
    {
        List<Step> steps = [];
        if (keys.Count == 0)
        {
            return steps;
        }

        past.Visit((store, slots) =>
        {
            var rule = SpreadRule.Of(store);
            using var view = store.OpenView();
            foreach (var key in keys.Where(key => slots.ContainsKey(rule, key.Database, key.Key)))
            {
                view.Database = key.Database;
                if (view.TryGetInfo(key.Key, out var info) && StepFor(key, view, info) is { } step)
                {
                    steps.Add(step);
                }
            }
        });
        return steps;
    }

    /// <returns>Null: the key is right as it is.</returns>
    private Step? StepFor(ReturnedKey key, StoreReadView old, in KeyInfo info)
    {
        var endMs = key.Lifetime.EndOf(Lifetime.EndIn(old, info));
        if (!key.IsRevived && (endMs == key.EndMs || key.Lifetime == Lifetime.Unchanged))
        {
            return null;
        }

        var revision = CommandNumbers.Text(key.Revision);
        if (!key.IsRevived && endMs > target.NowMs)
        {
            var time = CommandNumbers.Text(endMs == Lifetime.Never ? -1 : endMs);
            return new Step(key, Correction.Retimed, new Request(key.Key, CommandArgs.Encode([.. "EVAL"u8], RetimeScript, [.. "1"u8], key.Key, revision, time)));
        }

        return new Step(key, Correction.Deleted, new Request(key.Key, CommandArgs.Encode([.. "DELEX"u8], key.Key, [.. "IFREV"u8], revision)));
    }

    private sealed record Step(ReturnedKey Key, Correction Correction, Request Request);
}
