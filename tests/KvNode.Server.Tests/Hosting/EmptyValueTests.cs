using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A script whose variable is not set gives an empty value. That value is unset or a usage error, wherever it stands.</summary>
public sealed class EmptyValueTests
{
    private static readonly CommandLine Line = new(static _ => null);

    /// <summary>The flag behind the empty value must not be taken for that value.</summary>
    [Fact]
    public void EachFlagIsUnsetOrRefused() => Assert.All(Line.Settings, static setting =>
    {
        string[] other = [setting.Flag == "--hang-up" ? "--cluster-mode" : "--hang-up"];
        var unset = Describe(Parse(other));
        string[] forms = [Describe(Parse([setting.Flag, "", .. other])), Describe(Parse([$"{setting.Flag}=", .. other]))];
        Assert.All(forms, form => Assert.True(form == unset || form.StartsWith(nameof(Invocation.Refuse), StringComparison.Ordinal), $"{setting.Flag}: {form}"));
        Assert.Equal(forms[0], forms[1]);
    });

    [Fact]
    public void EachVariableIsUnset() => Assert.Equal(Describe(Parse([])), Describe(new CommandLine(static _ => "").Parse([])));

    [Fact]
    public void AnEmptyFlagWinsOverItsVariable()
    {
        var line = new CommandLine(static name => name == "KVNODE_HTTP" ? "127.0.0.1:7379" : null);
        Assert.Null(Assert.IsType<Invocation.RunNode>(line.Parse(["--http", ""])).Options.Http);
    }

    [Fact]
    public void NoDirectiveAndNoLineOfAFileThrows()
    {
        using var folder = new ConfigFolder();
        Assert.All(Line.Settings.Select(static setting => setting.Flag[2..]).Union(RedisSettings.AllNames, StringComparer.Ordinal), name =>
        {
            folder.Write("kvnode.conf", $"{name} \"\"\n");
            Invocation[] forms = [Line.Parse(["--config", folder.ConfigPath]), Line.Parse(["redis-server", $"--{name}", ""])];
            Assert.All(forms, static form => Assert.True(form is Invocation.RunNode or Invocation.Refuse));
        });
    }

    [Fact]
    public void AnEmptyNameOfAFileIsRefused() => Assert.IsType<Invocation.Refuse>(Parse(["redis-server", ""]));

    /// <summary>An address without a port has that of Redis, so the command would go to another server.</summary>
    [Fact]
    public void AnEmptyPortOfTheCliIsRefused() => Assert.IsType<Invocation.Refuse>(Parse(["cli", "-p", "", "PING"]));

    [Fact]
    public void EachOperandOfASubcommandIsRefused() => Assert.All(Line.Tools.Where(static tool => tool.Read is not null), static tool =>
    {
        for (var at = 1; at <= tool.Arguments.Count; at++)
        {
            var words = tool.Examples[0].Split(' ');
            words[at] = "";
            Assert.Contains("is empty", Assert.IsType<Invocation.Refuse>(Parse(words)).Reason, StringComparison.Ordinal);
        }
    });

    [Fact]
    public void NoFlagOfASubcommandThrowsOrTakesTheNextWord() => Assert.All(Line.Tools.Where(static tool => tool.Read is not null), static tool =>
    {
        var example = tool.Examples[0].Split(' ');
        foreach (var flag in tool.Options.Select(static option => option.Name).Concat(tool.Inherited.Select(static setting => setting.Flag)))
        {
            Assert.Equal(Describe(Line.Parse([.. example, flag, "", "--compression"])), Describe(Line.Parse([.. example, $"{flag}=", "--compression"])));
        }
    });

    [Fact]
    public async Task ANodeStartsWithAllFlagsThatMayBeEmpty()
    {
        string[] flags = [.. Line.Settings.Select(static setting => setting.Flag).Where(static flag => Parse([flag, ""]) is Invocation.RunNode)];
        Assert.Contains("--http", flags);
        Assert.Contains("--memory", flags);
        await using var node = new WholeNode();
        await node.StartAsync([.. flags.SelectMany(static flag => (string[])[flag, ""])]);
    }

    private static Invocation Parse(string[] arguments) => new CommandLine(static _ => null).Parse(arguments);

    /// <summary>A flag that Redis has too makes the node look for Redis's files and lines of users, whatever its value.</summary>
    private static string Describe(Invocation invocation) => invocation is Invocation.RunNode { Options: var options }
        ? (options with { RedisFiles = null!, Security = options.Security with { UserLines = [] } }).ToString()
        : invocation.ToString();
}
