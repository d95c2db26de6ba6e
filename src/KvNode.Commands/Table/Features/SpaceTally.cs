using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Features;

/// <summary>Hears of each write that has handed out jobs. Apply thread.</summary>
internal interface IJobWatcher
{
    /// <param name="reply">Empty if it was too long to keep.</param>
    void NoteTaken(WriteCommand command, CommandArgs args, ReadOnlySpan<byte> reply);
}

/// <summary>Counts the bytes that a write, script or transaction stores, while the leader is on its disk reserve. The leader cannot see from the
/// text of a script whether it adds a job or finishes one. So it logs an allowance, each node runs the script, and all undo it if it has stored more.
/// A script that takes a job gets a larger allowance, so that it can lock the job or move it to another key.</summary>
/// <remarks>Apply thread. All nodes must count the same, so only the meter, the arguments and the replies within a script count.</remarks>
internal sealed class SpaceTally
{
    // PERSISTED. A sorted set stores each member twice, and a script may encode its job anew.
    private const int CopiesOfJob = 4;

    // PERSISTED. For locks, counters and events.
    private const int BookkeepingBytes = 16 << 10;

    private long _leftBytes;
    private bool _hasTaken;

    /// <summary>Null: nobody wants to know.</summary>
    public IJobWatcher? Jobs { get; set; }

    /// <summary>The present write, script or transaction has an allowance.</summary>
    public bool IsLimited { get; private set; }

    public bool IsExceeded => IsLimited && _leftBytes + (_hasTaken ? BookkeepingBytes : 0) < 0;

    /// <summary>The allowance with which a write of this length can store its own arguments.</summary>
    public static long AllowanceFor(int bytes) => ((long)CopiesOfJob * bytes) + BookkeepingBytes;

    public void Limit(int allowanceBytes)
    {
        IsLimited = true;
        _leftBytes = allowanceBytes;
        _hasTaken = false;
    }

    public void EndLimit() => IsLimited = false;

    /// <summary>Runs a write of an entry or of a script.</summary>
    public void Run(WriteCommand command, ref WriteContext cx)
    {
        if (IsLimited || command.Space == SpaceUse.Takes)
        {
            var (writtenBefore, replyAt) = (cx.Db.Meter.WrittenBytes, cx.Reply.Length);
            command.RunAndNotify(ref cx);
            Count(command, ref cx, writtenBefore, replyAt);
        }
        else
        {
            command.RunAndNotify(ref cx);
        }
    }

    /// <summary>Counts a write that has run.</summary>
    /// <param name="writtenBefore">The meter's written bytes before it.</param>
    public void Count(WriteCommand command, ref WriteContext cx, long writtenBefore, int replyAt)
    {
        var writtenBytes = cx.Db.Meter.WrittenBytes - writtenBefore;
        var use = command.SpaceOf(cx.Args);
        if (use is SpaceUse.Adds or SpaceUse.Registers)
        {
            _leftBytes -= writtenBytes;
        }
        else if (use == SpaceUse.Takes && writtenBytes > 0)
        {
            var reply = cx.Reply.HasLostWrite || cx.Reply.Spilled.Bytes > 0 ? default : cx.Reply.Written[replyAt..];
            _hasTaken = true;
            _leftBytes += CopiesOfJob * ((long)cx.Args.Raw.Length + (cx.IsInScript ? reply.Length : 0));
            Jobs?.NoteTaken(command, cx.Args, reply);
        }
    }
}
