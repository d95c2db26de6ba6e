using KvNode.Archive;
using KvNode.Commands.Table.Features;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>The jump of the revisions when a state goes on in a new cluster, and what the operator must know of it.</summary>
/// <param name="NowMs">This machine's clock.</param>
/// <param name="OldClusterMs">The latest time that is known of the old cluster.</param>
/// <param name="Offset">Of the old cluster.</param>
internal readonly record struct RevisionJump(long NowMs, long OldClusterMs, ClockOffset Offset = default)
{
    /// <summary>Later revisions are above this one.</summary>
    public long Bound => NewCluster.RevisionBound(TimeMs);

    private long OldWallMs => Offset.ToWall(OldClusterMs);

    private long TimeMs => Math.Max(NowMs, Math.Max(OldClusterMs, OldWallMs));

    /// <summary>The payload of the proposal that makes the jump.</summary>
    /// <param name="further">Commands that follow it in the same entry.</param>
    public byte[] FirstWrite(bool isRestored, params byte[][] further)
    {
        byte[] payload = [.. new byte[EntryHeader.Bytes], .. NewCluster.Encode(isRestored, TimeMs), .. further.SelectMany(static command => command)];
        new EntryHeader(Count: 1 + further.Length, IsLong: true).Write(payload);
        return payload;
    }

    public void Report(TextWriter output)
    {
        output.WriteLine($"later revisions are above {Bound}, the bound for {Moment.Text(TimeMs)}");
        if (TimeMs > NewCluster.LastMs)
        {
            output.WriteLine($"WARNING: the bound ends at {Moment.Text(NewCluster.LastMs)}. An earlier restore or recovery may have given out the same revisions.");
        }
        else if (OldWallMs - NowMs > Limits.ClockBehindMilliseconds)
        {
            output.WriteLine($"WARNING: this machine's clock says {Moment.Text(NowMs)}, which is behind the old cluster's. Correct it before the node starts.");
            output.WriteLine("If the old cluster came from a restore or a recovery itself, it may have given out greater revisions.");
        }
    }
}
