using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Features;

/// <summary>The first write of a cluster that <c>kvnode restore</c> or <c>kvnode recover</c> has made from the state of another one.</summary>
/// <remarks>It stands in the log, so members that join later and restores from the new cluster's archive run it too.</remarks>
internal sealed class NewCluster : IFeature
{
    // PERSISTED: an entry means the revision that these three give. docs/reference/backup.md states them.
    private const long FirstMs = 1_735_689_600_000;
    private const long RevisionsPerMs = 4000;
    private const long RevisionBoundMax = (1L << 53) - (1L << 47);

    public static CommandSpec[] NodeCommands { get; } =
    [
        new WriteCommand("NEWCLUSTER", 3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "raft",
            "Raises the revision above all that the old cluster can have given out. After a restore it also ends all exchange with other servers.", Begin)
        {
            Syntax = "RESTORED | RECOVERED unix-time-milliseconds",
            HiddenFlags = CommandFlags.Write,
            Event = KeyEvent.None,
            Level = Since.Maintenance,
        },
    ];

    /// <summary>From this time on the bound stands still, so that revisions stay below 2^53.</summary>
    public static long LastMs => FirstMs + (RevisionBoundMax / RevisionsPerMs);

    /// <summary>True: the state is an earlier one of the old cluster. False: a member of that cluster goes on with all that it has.</summary>
    public bool IsRestored { get; private set; }

    /// <summary>Hears of each thing that a feature has switched off. The apply thread calls it.</summary>
    public Action<string>? SwitchedOff { get; set; }

    private static ReadOnlySpan<byte> Restored => "RESTORED"u8;

    /// <summary>No cluster has given out a greater revision by this time: that would take 4 million writes a second, without a pause.</summary>
    /// <remarks>A cluster that begins at the bound stays below it too. So the rule holds through any number of restores.</remarks>
    public static long RevisionBound(long timeMs) => (Math.Clamp(timeMs, FirstMs, LastMs) - FirstMs) * RevisionsPerMs;

    /// <summary>The bound for the present entry. The cluster's time can be decades behind wall time, after a first start in 1970.</summary>
    public static long RevisionBound(scoped in WriteContext cx) => RevisionBound(cx.State.EntryTimeMs - Math.Min(0, cx.Db.ClockOffset.Ms));

    /// <summary>Only a restore or a recovery leads to such a revision: a million writes a second would take more than a year.</summary>
    public static bool HasJumpedTo(long revision) => revision >= 1L << 45;

    /// <summary>The command, for the log.</summary>
    /// <param name="nowMs">The present time. The state's clock counts if it is later.</param>
    public static byte[] Encode(bool isRestored, long nowMs) =>
        CommandArgs.Encode("NEWCLUSTER"u8.ToArray(), (isRestored ? Restored : "RECOVERED"u8).ToArray(), CommandNumbers.Text(nowMs));

    private static void Begin(ref WriteContext cx)
    {
        var cluster = cx.State.Feature<NewCluster>();
        cluster.IsRestored = cx.Args[1].SequenceEqual(Restored);
        _ = CommandNumbers.TryParse(cx.Args[2], out var nowMs);
        cx.Db.RaiseRevision(Math.Max(RevisionBound(nowMs), RevisionBound(cx)));
        cx.Stats?.KeyUses?.Clear();
        foreach (var feature in cx.State.Features)
        {
            feature.BeginCluster(cx.Db, cluster);
        }

        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
        cx.Reply.Ok();
    }
}
