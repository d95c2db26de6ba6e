using System.Collections.Concurrent;
using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Admin;

/// <summary>Asks each other member for its disk once a second, and times the answer.</summary>
/// <remarks>The connection to a frozen member stays open, so only a question shows that it does not answer. Any thread.</remarks>
/// <param name="directories">The directories of the store and of the log.</param>
internal sealed class MemberProbes(IConsensusEngine engine, string[] directories)
{
    private readonly ConcurrentDictionary<ulong, Probe> _probes = new();

    /// <summary>Gives this node's <see cref="MemberDisk.LastBackupMs"/>.</summary>
    public Func<long> LastBackupMs { get; init; } = static () => 0;

    /// <summary>Null before the first <see cref="Poll"/>, and while the system does not tell.</summary>
    public MemberDisk? OwnDisk { get; private set; }

    /// <summary>Null for this node, and for a member whose first question is still open.</summary>
    public Probe? Of(ulong member) => _probes.TryGetValue(member, out var probe) && probe.HasResult ? probe : null;

    /// <summary>How many more voters may fail, whichever they are, before the majority is lost. Below 0: this node reaches no majority, or is in no cluster.</summary>
    /// <param name="isSilent">The member has not answered its last question.</param>
    public static int FailureTolerance(NodeStatus status, Func<ulong, bool> isSilent)
    {
        var up = status.Members.Where(member => member.Role is not (null or RaftRole.Shutdown) && !isSilent(member.Id)).Select(static member => member.Id).ToHashSet();
        return status.VoterSets.Select(voters => voters.Count(up.Contains) - ((voters.Count / 2) + 1)).DefaultIfEmpty(-1).Min();
    }

    /// <inheritdoc cref="FailureTolerance(NodeStatus, Func{ulong, bool})"/>
    public int FailureTolerance(NodeStatus status) => FailureTolerance(status, member => Of(member) is { RoundTrip: null });

    /// <summary>Once a second; it does not wait for the answers.</summary>
    public void Poll(NodeStatus status, long storeBytes)
    {
        OwnDisk = Measure(storeBytes + status.LogBytes);
        var others = status.Members.Select(static member => member.Id).Where(id => id != status.NodeId).ToList();
        foreach (var gone in _probes.Keys.Except(others))
        {
            _ = _probes.TryRemove(gone, out _);
        }

        foreach (var member in others)
        {
            _ = _probes.GetOrAdd(member, static _ => new Probe()).AskAsync(engine, member);
        }
    }

    private MemberDisk? Measure(long usedBytes)
    {
        try
        {
            var lastBackupMs = LastBackupMs();
            return directories.Select(static directory => new Volume(directory))
                .Select(drive => new MemberDisk(usedBytes, drive.FreeBytes, drive.TotalBytes) { LastBackupMs = lastBackupMs })
                .MinBy(static disk => (double)disk.FreeBytes / Math.Max(1, disk.SizeBytes));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>The answers of one member.</summary>
    internal sealed class Probe
    {
        private int _isAsking;
        private long _roundTripTicks = -1;

        public bool HasResult { get; private set; }

        /// <summary>Of the last question. Null: it got no answer in time, or there is no connection.</summary>
        public TimeSpan? RoundTrip => Volatile.Read(ref _roundTripTicks) is >= 0 and var ticks ? new TimeSpan(ticks) : null;

        public Durations RoundTrips { get; } = new();

        /// <summary>From its last answer.</summary>
        public MemberDisk? Disk { get; private set; }

        public async Task AskAsync(IConsensusEngine engine, ulong member)
        {
            if (Interlocked.Exchange(ref _isAsking, 1) == 1)
            {
                return;
            }

            var began = Stopwatch.GetTimestamp();
            var answer = await engine.AskHostAsync(member, MemberDisk.Question.Encode());
            var time = Stopwatch.GetElapsedTime(began);
            if (answer is not null)
            {
                RoundTrips.Add(time);
                Disk = MemberDisk.Decode(answer);
            }

            Volatile.Write(ref _roundTripTicks, answer is null ? -1 : time.Ticks);
            HasResult = true;
            Volatile.Write(ref _isAsking, 0);
        }
    }
}
