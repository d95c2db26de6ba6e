using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>Nodes enter and leave shards by the commands of Redis's tools, and a member that has lost its disk finds its shard again.</summary>
internal sealed class MembersFeature : IFeature, IShardService, IDisposable
{
    /// <summary>Its letter in the system database.</summary>
    public const byte Letter = (byte)'z';

    private StrayWatch? _strays;
    private int _secondsAsPair;

    public static CommandSpec[] Commands => MemberRows.Table;

    public static CommandSpec[] NodeCommands => [SlotPlan.Step, StrayWatch.Step];

    public ShardCommand[] LinkCommands => [.. SlotPlan.Table, .. MemberRemoval.Table, ShardChange.Release, StrayWatch.Roster];

    public Task Admission => _strays?.Admission ?? Task.CompletedTask;

    public Task<string?> ObjectToBootstrapAsync() => _strays?.ObjectToBootstrapAsync() ?? Task.FromResult<string?>(null);

    public void Start(IFeatureHost host, TimeProvider time)
    {
        if (host is { IsClusterMode: true, ShardTransport: not null })
        {
            _strays = new StrayWatch(host);
            host.State.Records.Server.Expected = _strays.NoteCall;
        }
    }

    public void Poll(IFeatureHost host)
    {
        _strays?.Poll();

        // A shard that grows to three voters has two for a moment.
        _secondsAsPair = host.State.Shards.HasOthers && host.RaftStatus.Members.Count(static member => member.Voter) == 2 ? _secondsAsPair + 1 : 0;
        if (_secondsAsPair == ShardLimits.ShardPairWarningSeconds)
        {
            ShardLog.ShardOfTwo(host.Logger);
        }
    }

    public void Stop() => Dispose();

    public void Dispose() => _strays?.Dispose();

    /// <summary>A row that only nodes write to the log.</summary>
    public static WriteCommand NodeRow(string name, string syntax, string summary, WriteHandler run) =>
        new(name, 2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "cluster", summary, run)
        {
            Syntax = syntax,
            HiddenFlags = CommandFlags.Write,
            Level = KvNode.Commands.Since.ShardAdministration,
            Cost = new() { AppliesSlowly = true },
        };
}

internal static class OwnLeader
{
    /// <summary>Runs another <see cref="ShardCommand"/> at this leader, as if a member had sent it.</summary>
    /// <exception cref="ShardErrorException">It fails.</exception>
    public static async Task<byte[]> RunAsync(this ShardRequest request, params string[] words)
    {
        var reply = await request.Host.State.Records.Server.RunAsync(Array.ConvertAll(words, ShardWords.Of), shard: 0, request.Host.ClusterId, request.Gone);
        _ = ShardWords.Require(Protocol.Client.ServerReply.Parse(reply));
        return reply;
    }
}
