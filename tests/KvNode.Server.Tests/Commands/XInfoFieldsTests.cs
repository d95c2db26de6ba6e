using System.Text.RegularExpressions;
using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Clients such as go-redis fail on a field of XINFO that they do not know.</summary>
public sealed partial class XInfoFieldsTests : IDisposable
{
    private const string Producers = "idmp-duration idmp-maxsize pids-tracked iids-tracked iids-added iids-duplicates";
    private const string OfRedis74 = "active-time inactive";
    private const string OfRedis88 = $"{Producers} nacked-count {OfRedis74}";

    private static readonly string[] Forms = ["XINFO STREAM s FULL", "XINFO STREAM s", "XINFO GROUPS s", "XINFO CONSUMERS s g"];

    // All that release 1.0.0 shows.
    private static readonly string[] OfRedis70 =
    [
        "length", "radix-tree-keys", "radix-tree-nodes", "last-generated-id", "max-deleted-entry-id", "entries-added", "recorded-first-entry-id", "groups",
        "first-entry", "last-entry", "entries", "name", "last-delivered-id", "entries-read", "lag", "pel-count", "pending", "consumers", "seen-time", "idle",
    ];

    private readonly LoneNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("XADD s 2 f v", OfRedis74)]
    [InlineData("XREADGROUP GROUP g c CLAIM 0 STREAMS s >; XACKDEL s g IDS 1 1; XNACK s g FAIL IDS 1 9", OfRedis74)]
    [InlineData("XADD s IDMP p m * f v", $"{Producers} {OfRedis74}")]
    [InlineData("XADD s IDMPAUTO p * f v; XCFGSET s IDMP-MAXSIZE 1; XCFGSET s IDMP-MAXSIZE 100", $"{Producers} {OfRedis74}")]
    [InlineData("XCFGSET s IDMP-DURATION 5", $"{Producers} {OfRedis74}")]
    [InlineData("XNACK s g FAIL IDS 1 1", $"nacked-count {OfRedis74}")]
    [InlineData("XNACK s g FAIL IDS 1 1; XACK s g 1", $"nacked-count {OfRedis74}")]
    [InlineData("XNACK s g FAIL IDS 1 1; XGROUP DESTROY s g; XGROUP CREATE s g 0; XGROUP CREATECONSUMER s g c", OfRedis74)]
    [InlineData("CONFIG SET xinfo-fields all", OfRedis88)]
    [InlineData("CONFIG SET xinfo-fields oldest; XNACK s g FAIL IDS 1 1; XCFGSET s IDMP-DURATION 5", "")]
    public void ClientsAndScriptsSeeTheFieldsOfAFeatureOnceItWasUsed(string commands, string fields)
    {
        Fill(commands.Split("; "));
        Assert.Equal(fields, NewerFields(inScript: false));
        Assert.Equal(fields, NewerFields(inScript: true));
    }

    [Fact]
    public void OnlyTheGroupThatHasReleasedAnEntryCountsThem()
    {
        Fill("XGROUP CREATE s other 0", "XNACK s g FAIL IDS 1 1");
        using var client = _node.Connect();
        _ = client.Say("HELLO", "3");
        var groups = Wire.ToJson(client.Say("XINFO", "STREAM", "s", "FULL"))["groups"]!.AsArray();
        Assert.Equal([1, null], groups.Select(static group => (long?)group!["nacked-count"]));
    }

    [Theory]
    [InlineData(ClusterLevel.First, "")]
    [InlineData(ClusterLevel.Second, OfRedis88)]
    public void AScriptKeepsTheFormOfItsLevelWhileClientsHaveTheNewOne(int level, string fields)
    {
        Fill();
        _node.Level = level;
        Assert.Equal(fields, NewerFields(inScript: true));
        Assert.Equal(OfRedis74, NewerFields(inScript: false));
        using var client = _node.Connect();
        Assert.Contains("needs cluster level 3", client.Say("CONFIG", "SET", "xinfo-fields", "all"), StringComparison.Ordinal);
    }

    [GeneratedRegex("(?<=\n)[a-z-]{3,}(?=\r)")]
    private static partial Regex FieldName();

    private void Fill(params string[] further)
    {
        using var client = _node.Connect();
        string[] commands = ["XADD s 1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", .. further];
        Assert.All(commands, command => Assert.NotEqual('-', client.Say(command.Split(' '))[0]));
    }

    /// <summary>The fields that Redis 7.0 lacks, in the order of the replies.</summary>
    private string NewerFields(bool inScript)
    {
        using var client = _node.Connect();
        string[] before = inScript ? ["EVAL", "return redis.call(unpack(ARGV))", "0"] : [];
        var replies = string.Concat(Forms.Select(form => client.Say([.. before, .. form.Split(' ')])));
        string[] names = [.. FieldName().Matches(replies).Select(static match => match.Value)];
        Assert.Empty(OfRedis70.Except(names, StringComparer.Ordinal));
        return string.Join(' ', names.Except(OfRedis70, StringComparer.Ordinal));
    }
}
