using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Admin;

/// <summary>The load by user of several nodes, added up for INFO users at the balancer port. A node counts only its own clients, so each member
/// of each shard is asked.</summary>
/// <remarks>ON THE WIRE, little-endian. A user is known by the hash of its name, so that all records have one length.
/// <code>
/// argument = u64 first hash
/// answer   = u8 1 if further records follow or else 0, record ...    in the order of the hashes, without idle users
/// record   = u64 hash, LoadFigures
/// of shard = [ i32 uncounted nodes, record ... ]                     two strings
/// </code></remarks>
internal sealed class MemberLoads
{
    private readonly Dictionary<ulong, LoadFigures> _byUser = [];

    public static MemberQuestion Question { get; } = new("load by user", ArgumentShape.Numbers(1), firstRelease: "1.6.0");

    /// <summary>Nodes that have not answered.</summary>
    public int UncountedNodes { get; private set; }

    public LoadFigures Of(string user) => _byUser.GetValueOrDefault(HashOf(user));

    /// <summary>Asks all nodes of all shards but this one.</summary>
    public static async Task<MemberLoads> OfOtherNodesAsync(INodeControl node)
    {
        var asking = ShardReports.AskAsync(node, ShardReports.UserLoad);
        var loads = await OfOtherMembersAsync(node);
        foreach (var shard in await asking)
        {
            if (shard.Words is [var uncounted, var records])
            {
                loads.UncountedNodes += BitConverter.ToInt32(uncounted);
                loads.Add(MemoryMarshal.Cast<byte, UserRecord>(records));
            }
            else
            {
                loads.UncountedNodes += shard.Shard.Members.Length;
            }
        }

        return loads;
    }

    /// <summary>Answers for all members of this shard.</summary>
    public static async Task<byte[][]> AnswerShardAsync(INodeControl node)
    {
        var loads = await OfOtherMembersAsync(node);
        loads.Add(RecordsOf(node));
        UserRecord[] sums = [.. loads._byUser.Select(static user => new UserRecord(user.Key, user.Value))];
        return [BitConverter.GetBytes(loads.UncountedNodes), MemoryMarshal.AsBytes(sums.AsSpan()).ToArray()];
    }

    /// <param name="node">Null: it has not begun to take clients.</param>
    public static byte[] Answer(INodeControl? node, ReadOnlySpan<byte> argument)
    {
        var first = MemberQuestion.NumberIn(argument);
        UserRecord[] rest = node is null ? [] : [.. RecordsOf(node).Where(record => record.Hash >= first).OrderBy(static record => record.Hash)];
        var page = rest.AsSpan(0, Math.Min(rest.Length, Limits.UsersPerAnswerMax));
        return [page.Length < rest.Length ? (byte)1 : (byte)0, .. MemoryMarshal.AsBytes(page)];
    }

    private static async Task<MemberLoads> OfOtherMembersAsync(INodeControl node)
    {
        // Thousands of connections take too long for a socket loop.
        await SocketLoop.LeaveAsync();
        var (loads, status) = (new MemberLoads(), node.Status);
        foreach (var records in await Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId).Select(member => AskAsync(node.Engine!, member.Id))))
        {
            loads.UncountedNodes += records is null ? 1 : 0;
            loads.Add(CollectionsMarshal.AsSpan(records));
        }

        return loads;
    }

    /// <returns>Null: the member has not given all its records.</returns>
    private static async Task<List<UserRecord>?> AskAsync(IConsensusEngine engine, ulong member)
    {
        var records = new List<UserRecord>();
        while (await engine.AskHostAsync(member, Question.EncodeNumbers(records.Count == 0 ? 0 : records[^1].Hash + 1)) is [var hasMore, ..] answer)
        {
            records.AddRange(MemoryMarshal.Cast<byte, UserRecord>(answer.AsSpan(1)));
            if (hasMore == 0)
            {
                return records;
            }
        }

        return null;
    }

    private static UserRecord[] RecordsOf(INodeControl node) =>
        [.. UserReport.LinesOf(node).Where(static line => line.Load != default).Select(static line => new UserRecord(HashOf(line.Name), line.Load))];

    private static ulong HashOf(string user) => XxHash3.HashToUInt64(Encoding.Latin1.GetBytes(user));

    private void Add(ReadOnlySpan<UserRecord> records)
    {
        foreach (var (hash, load) in records)
        {
            _byUser[hash] = load.Add(_byUser.GetValueOrDefault(hash));
        }
    }

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct UserRecord(ulong Hash, LoadFigures Load);
}
