using KvNode.Commands.Settings;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A follower whose own count is beyond <c>maxmemory</c> refuses writes by the leader's count.</summary>
public sealed class FollowerLimitTests : IDisposable
{
    private const ulong LeaderId = 2;
    private const int BytesMax = 1000;

    private readonly LoneNode _leader = new();
    private readonly LoneNode _follower = new();
    private readonly SizeLimits _limits;

    public FollowerLimitTests()
    {
        var services = _follower.Services;
        _limits = new SizeLimits(new EvictionParts(_follower.Store, services.Engine, services.Proposer, services.Stats));
        _follower.Store.Size.CountsWrites = true;
        Set(_follower, "a", 2 * BytesMax);
        SetLimit(BytesMax);
        _follower.Follow(LeaderId, AnswerOfLeader);
    }

    public void Dispose()
    {
        _follower.Dispose();
        _leader.Dispose();
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(BytesMax, true)]
    public async Task ItWaitsUntilTheLeaderHasCounted(int bytesAtLeader, bool isFull)
    {
        Set(_leader, "a", bytesAtLeader);
        var questions = 0;
        _follower.Follow(LeaderId, () =>
        {
            _leader.Store.Size.CountsWrites = ++questions > 3;
            return AnswerOfLeader();
        });
        Assert.Equal(isFull, await IsFullAsync());
    }

    [Fact]
    public async Task TheWaitEndsWhenTheLimitIsRemoved()
    {
        Set(_leader, "a", 1);
        var questions = 0;
        _follower.Follow(LeaderId, () =>
        {
            SetLimit(0);
            return ++questions == 1 ? AnswerOfLeader() : null;
        });
        Assert.False(await IsFullAsync());
        Assert.Equal(1, questions);
    }

    [Theory]
    [InlineData(0UL)]
    [InlineData(LeaderId)]
    public async Task TheDifferenceOutlastsAnElectionAndALostAnswer(ulong leader)
    {
        Assert.False(await IsFullAsync());
        _follower.Follow(leader, static () => null);
        Set(_follower, "b", BytesMax);
        Assert.True(await IsFullAsync());
        Set(_follower, "b", 1);
        Assert.False(await IsFullAsync());
    }

    [Fact]
    public async Task ItAsksTheNextLeader()
    {
        _follower.Follow(LeaderId, () =>
        {
            _follower.Follow(LeaderId + 1, AnswerOfLeader);
            return null;
        });
        Assert.False(await IsFullAsync());
    }

    [Fact]
    public async Task ItAsksBeforeItRefusesUnderALoweredLimit()
    {
        SetLimit(10 * BytesMax);
        await _limits.Present.Other.CheckAsync();
        SetLimit(BytesMax);
        Assert.False(await IsFullAsync());
    }

    [Fact]
    public async Task NoLimitHoldsWhileTheLeaderCountsDataOfAnEarlierRelease()
    {
        _leader.Store.Size.Reset(disk: null, Storage.DatabaseTables.First);
        Assert.False(await IsFullAsync());
    }

    [Fact]
    public async Task ItsOwnCountHoldsUnderALeaderOfAnEarlierRelease()
    {
        _follower.Follow(LeaderId, static () => []);
        Assert.True(await IsFullAsync());
    }

    private static void Set(LoneNode node, string key, int bytes)
    {
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask(Wire.Encode(Wire.Bytes("SET"), Wire.Bytes(key), new byte[bytes]).Raw));
    }

    private byte[] AnswerOfLeader() => MemberSize.Encode(_leader.Store);

    private void SetLimit(int bytes) => _follower.Services.Stats.Apply(ClusterSettings.Find("maxmemory"u8)!.Change(ClusterSettings.Default, $"{bytes}").Changed!);

    private async Task<bool> IsFullAsync()
    {
        await _limits.Present.Other.SettleAsync();
        return _limits.Present.Other.IsFull;
    }
}
