using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Remembers the jobs that clients have recently taken, each with a credit for writes that name it. Celery pops a job on one connection,
/// notes it in <c>unacked</c> on a second, and pushes its retry from another process. Only the job's ID tells these writes from a producer's. A credit
/// that all clients share would not do: a busy producer would use it up, and the worker would lose its job.</summary>
/// <remarks>Any thread. Each node has its own table, and no entry's result depends on it.</remarks>
internal sealed class TakenJobs
{
    // A job without an ID is known by its whole text, unless it is as short as a number or a field's name.
    private const int WholeJobBytesMin = 16;

    // An ID comes again with a retry or a follow-up job. One that comes more often may name a producer or a tenant, and new jobs have it too.
    private const int GrantsOfRareIdMax = 4;
    private const int GrantsOfIdMax = 32;

    private readonly Lock _lock = new();
    private readonly HashSet<int> _named = [];
    private Dictionary<int, Job> _newer = [];
    private Dictionary<int, Job> _older = [];
    private ArgRange[] _ranges = new ArgRange[16];

    /// <summary>A client may write so many bytes after it has taken a job: a note, a retry and a result, with the text of an error.</summary>
    public static long CreditFor(long jobBytes) => (Limits.JobCreditCopies * jobBytes) + Limits.JobCreditBytes;

    /// <summary>Remembers the jobs of a command that has taken some. ZREM and LREM have them in their arguments, and pops in their reply.</summary>
    public void Add(CommandArgs args, ReadOnlySpan<byte> reply)
    {
        using var locked = _lock.EnterScope();
        if (reply is [(byte)':', ..])
        {
            for (var i = 2; i < args.Count; i++)
            {
                Add(args[i]);
            }

            return;
        }

        for (var reader = new ReplyReader(reply); !reader.Rest.IsEmpty;)
        {
            // A reply also repeats the queue's name, which producers use too.
            if (reader.ReadText() is { Length: >= WholeJobBytesMin } text && args.Raw.IndexOf(text) < 0)
            {
                Add(text);
            }
        }
    }

    /// <summary>Charges commands to the jobs that they name. One rare ID is enough: RQ's notes also have the worker's name, and a follow-up job has
    /// its own IDs beside its parent's. Otherwise at least half of the IDs must be known: a new job of Celery has one of five in common with the
    /// earlier jobs of its producer, and a tenth retry has all but one.</summary>
    /// <returns>False: they are no worker's, or the jobs' credit is too small.</returns>
    public bool TryCharge(ReadOnlySpan<byte> commands)
    {
        using var locked = _lock.EnterScope();
        if (_newer.Count == 0)
        {
            return false;
        }

        _named.Clear();
        var balance = 0;
        for (var rest = commands; CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed); rest = rest[consumed..])
        {
            for (var i = 1; i < args.Count; i++)
            {
                balance += CollectIds(args[i]);
            }
        }

        var creditBytes = 0L;
        foreach (var id in _named)
        {
            var job = Find(id);
            if (balance >= 0 || job.Grants <= GrantsOfRareIdMax)
            {
                creditBytes = Math.Max(creditBytes, job.CreditBytes);
            }
        }

        if (creditBytes < commands.Length)
        {
            return false;
        }

        foreach (var id in _named)
        {
            var job = Find(id);
            Store(id, job with { CreditBytes = job.CreditBytes - commands.Length });
        }

        return true;
    }

    /// <returns>The number of known IDs, less that of the unknown ones.</returns>
    private int CollectIds(ReadOnlySpan<byte> argument)
    {
        var balance = 0;
        var hasId = false;
        foreach (var id in new JobIds(argument))
        {
            hasId = true;
            balance += TryCollect(id) ? 1 : -1;
        }

        var isWholeJob = !hasId && argument.Length >= WholeJobBytesMin && TryCollect(KeyComparer.Instance.GetHashCode(argument));
        return isWholeJob ? 1 : balance;
    }

    private bool TryCollect(int id)
    {
        if (Find(id).Grants == 0)
        {
            return false;
        }

        _ = _named.Add(id);
        return true;
    }

    private void Add(ReadOnlySpan<byte> job)
    {
        _named.Clear();
        foreach (var id in new JobIds(job))
        {
            if (_named.Count < Limits.TakenJobIdsMax && _named.Add(id))
            {
                Store(id, Grant(Find(id), job.Length));
            }
        }

        // A whole text earns only once, because a producer may push it again and again.
        if (_named.Count == 0 && job.Length >= WholeJobBytesMin && KeyComparer.Instance.GetHashCode(job) is var whole && Find(whole).Grants == 0)
        {
            Store(whole, new Job(CreditFor(job.Length), Grants: 1));
        }
    }

    private static Job Grant(Job job, int jobBytes) => job.Grants switch
    {
        0 => new Job(CreditFor(jobBytes) + Limits.JobIdCreditBytes, Grants: 1),
        < GrantsOfIdMax => new Job(Math.Max(job.CreditBytes, CreditFor(jobBytes)), job.Grants + 1),
        _ => job,
    };

    private Job Find(int id) => _newer.TryGetValue(id, out var job) ? job : _older.GetValueOrDefault(id);

    private void Store(int id, Job job)
    {
        if (_newer.Count >= Limits.TakenJobIdsMax)
        {
            (_older, _newer) = (_newer, _older);
            _newer.Clear();
        }

        _newer[id] = job;
    }

    private readonly record struct Job(long CreditBytes, int Grants);
}
