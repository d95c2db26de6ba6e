using KvNode.Commands.Table.Features;
using KvNode.Raft;

namespace KvNode.Shards.Moves.Room;

/// <summary>The leader asks all members for their room, itself included. One caller at a time.</summary>
internal sealed class RoomSurvey(IFeatureHost host, TimeProvider time)
{
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(5);

    private Dictionary<ulong, Member> _members = [];
    private long _spentBytes;

    /// <summary>The addresses of the members that the last look lacks.</summary>
    public IEnumerable<string> Unknown => _members.Values.Where(static member => member.Room is null).Select(static member => member.Address);

    /// <summary>The caller gives so many bytes to the log. They count against a member's room until it has applied them.</summary>
    public void Spend(long bytes) => _spentBytes += bytes;

    /// <summary>A member that has not enough flushes and is asked again, because only a flush shows what its buffers take.</summary>
    /// <remarks>This node must have applied all that was spent.</remarks>
    /// <returns>The rooms of the members that answer.</returns>
    public async Task<MemberRoom[]> LookAsync(Func<MemberRoom, bool> isEnough, CancellationToken cancellation)
    {
        var (now, began) = (new Mark(host.Store.AppliedIndex, _spentBytes), time.GetTimestamp());
        _members = host.Members.ToDictionary(
            static member => member.Id,
            member => _members.GetValueOrDefault(member.Id) is { } known && known.Address == member.Address ? known
                : new Member(member.Id, member.Address) { AppliedBytes = now.SpentBytes, Awaited = now });
        await Task.WhenAll(_members.Values.Select(member => AskAsync(member, now, flushIndex: 0)));
        while (time.GetElapsedTime(began).TotalMilliseconds < RoomLimits.FlushWaitMilliseconds
            && _members.Values.Where(member => member.Room is { Fullness: not Fullness.Stuck } room && room.Durable < now.Index && !isEnough(room)).ToList()
                is [_, ..] unflushed)
        {
            await Task.WhenAll(unflushed.Select(member => AskAsync(member, now, now.Index)));
            await Task.Delay(AskAgain, time, cancellation);
        }

        return [.. _members.Values.Select(static member => member.Room).OfType<MemberRoom>()];
    }

    /// <summary>A member that has failed to answer holds up no further look. It counts again when it has answered.</summary>
    private async Task AskAsync(Member member, Mark now, ulong flushIndex)
    {
        if (member.Recall is { } recall && !(recall.IsCompleted && await recall is not null))
        {
            member.Recall = recall.IsCompleted ? AskAsync(member.Id, flushIndex: 0) : recall;
            return;
        }

        var room = await AskAsync(member.Id, flushIndex);
        member.Recall = room is null ? AskAsync(member.Id, flushIndex: 0) : null;
        if (room?.Applied >= member.Awaited.Index)
        {
            (member.AppliedBytes, member.Awaited) = ((room.Applied >= now.Index ? now : member.Awaited).SpentBytes, now);
        }

        member.Room = room is null ? null : room.Less(now.SpentBytes - member.AppliedBytes) with { Address = member.Address };
    }

    private async Task<MemberRoom?> AskAsync(ulong member, ulong flushIndex)
    {
        var engine = host.Part<IConsensusEngine>()!;
        var answer = member == engine.Status.NodeId ? MemberRoom.Answer(host, flushIndex) : await engine.AskHostAsync(member, MemberRoom.Question.EncodeNumbers(flushIndex));

        // The answer may come on a thread of Raft.
        await Task.Yield();
        return MemberRoom.Decode(answer);
    }

    /// <summary>So many bytes were spent up to this index of the log.</summary>
    private readonly record struct Mark(ulong Index, long SpentBytes);

    private sealed class Member(ulong id, string address)
    {
        public ulong Id => id;

        public string Address => address;

        /// <summary>Null: its last question had no answer.</summary>
        public MemberRoom? Room { get; set; }

        /// <summary>A question to a silent member, for which nobody waits.</summary>
        public Task<MemberRoom?>? Recall { get; set; }

        /// <summary>It has applied at least so many of the spent bytes.</summary>
        public long AppliedBytes { get; set; }

        public Mark Awaited { get; set; }
    }
}
