using KvNode.Commands.Settings;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ClusterSettingsTests
{
    private const string Failed = "-ERR CONFIG SET failed (possibly related to argument ";

    /// <summary>The errors are those of redis-server 7.0.15 for settings of the same kinds.</summary>
    [Theory]
    [InlineData("CONFIG SET a", "-ERR wrong number of arguments for 'config|set' command")]
    [InlineData("CONFIG SET a b c", "-ERR syntax error")]
    [InlineData("CONFIG SET script-steps x foo bar", "-ERR Unknown option or number of arguments for CONFIG SET - 'foo'")]
    [InlineData("CONFIG SET script-steps 5000 Script-Steps 5000", Failed + "'script-steps') - duplicate parameter")]
    [InlineData("CONFIG SET SCRIPT-STEPS 05000", Failed + "'script-steps') - argument couldn't be parsed into an integer")]
    [InlineData("CONFIG SET script-steps 1", Failed + "'script-steps') - argument must be between 1000 and 1000000000 inclusive")]
    [InlineData("CONFIG SET script-memory 1.5gb", Failed + "'script-memory') - argument must be a memory value")]
    [InlineData("CONFIG SET script-steps 5000 script-memory 1", Failed + "'script-memory') - argument must be between 65536 and 1073741824 inclusive")]
    public void AWrongValueChangesNothing(string line, string error)
    {
        using var runner = new CommandRunner();
        Assert.Equal(error + "\r\n", runner.Run(line));
        Assert.Equal("*2\r\n$12\r\nscript-steps\r\n$9\r\n100000000\r\n", runner.Run("CONFIG GET script-steps"));
    }

    /// <summary>The store keeps the settings as lines, and no node could read them again.</summary>
    [Theory]
    [InlineData("masterauth", "a\nb")]
    [InlineData("sync-pairs", "a:1 b:1;\nc:1 d:1")]
    [InlineData("sync-orders", "5 a\n=1,1,1")]
    public void AValueOfTwoLinesIsRefused(string name, string value)
    {
        using var runner = new CommandRunner();
        Assert.Equal($"{Failed}'{name}') - argument must be one line\r\n", runner.Run([.. ((string[])["CONFIG", "SET", name, value]).Select(Wire.Bytes)]));
    }

    /// <summary>The next change reads the settings from the store again.</summary>
    [Fact]
    public void TheClassOfNewKeysStaysOnWithAllOthers()
    {
        using var runner = new CommandRunner();
        Assert.Equal("+OK\r\n", runner.Run("CONFIG SET notify-keyspace-events KEAnm"));
        Assert.Equal("+OK\r\n", runner.Run("CONFIG SET script-steps 5000"));
        Assert.EndsWith("\r\nAKEmn\r\n", runner.Run("CONFIG GET notify-keyspace-events"), StringComparison.Ordinal);
    }

    [Fact]
    public void TheValueHoldsFromItsPlaceInTheLogOn()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        string[] loop = ["EVAL", "for i = 1, 10000 do end return 1", "0"];
        Assert.Equal(":1\r\n", client.Ask(loop));
        Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "Script-Steps", "5000", "script-memory", "1mb"));
        Assert.StartsWith("-ERR ", client.Ask(loop), StringComparison.Ordinal);
        Assert.StartsWith("-ERR ", client.Ask("EVAL_RO", loop[1], "0"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR ", client.Ask("EVAL", "return #(('x'):rep(2000000))", "0"), StringComparison.Ordinal);

        string[][] transaction = [["MULTI"], ["CONFIG", "SET", "script-steps", "100000"], loop, ["CONFIG", "GET", "script-steps", "script-m*"], ["EXEC"]];
        Assert.EndsWith(
            "*3\r\n+OK\r\n:1\r\n*4\r\n$12\r\nscript-steps\r\n$6\r\n100000\r\n$13\r\nscript-memory\r\n$7\r\n1048576\r\n",
            client.Ask([.. transaction.Select(static words => Wire.Encode([.. words.Select(Wire.Bytes)]).Raw)]),
            StringComparison.Ordinal);
    }

    [Fact]
    public void ASnapshotBringsTheSettings()
    {
        using var directory = new TempDirectory("settings");
        using var source = new MachineNode(directory.Sub("source"));
        using var target = new MachineNode(directory.Sub("target"));
        var view = source.Store.BeginBatch();
        view.AdvanceClock(1);
        view.BeginCommand();
        ClusterSettings.Find("script-steps"u8)!.Change(ClusterSettings.Default, "7000").Changed!.Save(view);
        source.Store.Publish(1, 1, 1);
        target.Install(source);
        using var installed = target.Store.OpenView();
        Assert.Equal(7000, ClusterSettings.In(installed).ScriptSteps);
        Assert.Equal(ClusterSettings.Default.ScriptMemoryBytes, ClusterSettings.In(installed).ScriptMemoryBytes);
        Assert.Equal(0, installed.Count);
    }
}
