using System.Net;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class HttpSettingsFileTests : IDisposable
{
    private readonly TempDirectory _directory = new("webdis");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AFileOfWebdisIsUnderstood()
    {
        var settings = Read(
            """{"redis_host":"$NOBODY_ASKS","http_port":8080,"http_host":"127.0.0.1","default_root":"/GET/index.html","acl":[{"disabled":["DEBUG"]}]}""");
        Assert.Equal(("127.0.0.1:8080", "GET/index.html"), (settings.Address, settings.DefaultRoot));
        Assert.False(settings.Rules.Allow("debug"u8, null, null));
        Assert.True(settings.Rules.Allow("DEB"u8, null, null));
        var options = Assert.IsType<Invocation.RunNode>(new CommandLine(static _ => null).Parse(["--http-config", _directory.Sub("f")])).Options;
        Assert.Equal("127.0.0.1:8080", options.Http?.ToString());
        Assert.Equal("", Read("{}").Address);
    }

    [Fact]
    public void WithClusterModeThereIsNoOtherDatabase()
    {
        Assert.Equal(5, Read("""{"database":5}""").Database);
        var refusal = Assert.IsType<Invocation.Refuse>(new CommandLine(static _ => null).Parse(["--cluster-mode", "--http-config", _directory.Sub("f")]));
        Assert.Contains("database 0 only", refusal.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void TheLastRuleThatNamesACommandDecides()
    {
        var rules = Read(
            """{"acl":[{"disabled":["*"]},{"ip":"10.0.0.0/8","enabled":["GET","SET"]},{"http_basic_auth":"a:b","enabled":["*"],"disabled":["SET"]}]}""").Rules;
        Assert.False(rules.Allow("GET"u8, IPAddress.Loopback, null));
        Assert.True(rules.Allow("GET"u8, IPAddress.Parse("::ffff:10.1.2.3"), null));
        Assert.True(rules.Allow("DEL"u8, IPAddress.Loopback, "Basic YTpi"));
        Assert.False(rules.Allow("SET"u8, IPAddress.Parse("10.1.2.3"), "Basic YTpi"));
    }

    [Theory]
    [InlineData("utf-8", "\r\n")]
    [InlineData("utf-8", "\r")]
    [InlineData("utf-16", "\n")]
    public void AFileMayHaveAByteOrderMarkCommentsAndTrailingCommas(string encoding, string end)
    {
        const string Text = """
            # first
            { "$schema": "./webdis.schema.json", "_comment": "a", "http_threads": 4, // second
              /* third */ "HTTP_Port": 8080, "redis_db": 0,
              "acl": [{ "//": "b", "Disabled": ["DEBUG", "PFDEBUG", "JSON.SET",], "ip": "10.1.2.3/8" },],
            }
            """;
        File.WriteAllText(_directory.Sub("f"), Text.ReplaceLineEndings(end), System.Text.Encoding.GetEncoding(encoding));
        Assert.Null(HttpSettingsFile.TryRead(_directory.Sub("f"), out var settings));
        Assert.Equal(("0.0.0.0:8080", false), (settings.Address, settings.Rules.Allow("DEBUG"u8, IPAddress.Parse("10.9.9.9"), null)));
        Assert.Empty(settings.Warnings);
    }

    [Theory]
    [InlineData("""{"redis_db":3}""", 3, "Webdis itself")]
    [InlineData("""{"database":1,"database":2,"redis_db":3}""", 2, "'database' appears twice")]
    [InlineData("""{"redis_auth":["reader","pw"]}""", 0, "'redis_auth' has no effect")]
    public void ASettingThatMaySurpriseGetsAWarning(string content, int database, string warning)
    {
        Assert.Equal(database, Read(content).Database);
        var options = Assert.IsType<Invocation.RunNode>(new CommandLine(static _ => null).Parse(["--http-config", _directory.Sub("f")])).Options;
        Assert.Contains(warning, Assert.Single(options.Warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("::1", "[::1]:7379")]
    [InlineData("[::1]", "[::1]:7379")]
    [InlineData("127.0.0.1 ", null)]
    [InlineData("http://localhost", null)]
    public void AHostNeverBecomesEveryAddress(string host, string? address)
    {
        _ = Read($$"""{"http_host":"{{host}}"}""");
        var invocation = new CommandLine(static _ => null).Parse(["--http-config", _directory.Sub("f")]);
        Assert.Equal(address, (invocation as Invocation.RunNode)?.Options.Http!.ToString());
    }

    [Theory]
    [InlineData("{\n\"threads\": 1\n\"database\": 1}", "line 3")]
    [InlineData("""{"websockets":1}""", "'websockets': 1 is neither")]
    [InlineData("""{"acl":{"disabled":["GET"]}}""", "'acl': a list")]
    [InlineData("{", "webdis.json")]
    [InlineData("[]", "webdis.json")]
    [InlineData("""{"http_prot":1}""", "http_prot")]
    [InlineData("""{"http_port":"$NO_SUCH_VARIABLE"}""", "NO_SUCH_VARIABLE")]
    [InlineData("""{"http_port":70000}""", "70000")]
    [InlineData("""{"http_port":"99999999999"}""", "webdis.json")]
    [InlineData("""{"default_root":null}""", "null")]
    [InlineData("""{"http_max_request_size":-1}""", "-1")]
    [InlineData("""{"database":16384}""", "16384")]
    [InlineData("""{"origins":["x.example"]}""", "x.example")]
    [InlineData("""{"acl":[{"ip":"x"}]}""", "webdis.json")]
    [InlineData("""{"acl":[{"disable":["GET"]}]}""", "'disable'")]
    [InlineData("""{"acl":[{"disabled":["NOSUCHCMD"]}]}""", "NOSUCHCMD")]
    public void AWrongFileIsRefusedWithTheReason(string content, string reason)
    {
        File.WriteAllText(_directory.Sub("f"), content);
        Assert.Contains(reason, HttpSettingsFile.TryRead(_directory.Sub("f"), out _), StringComparison.Ordinal);
    }

    private HttpSettings Read(string content)
    {
        File.WriteAllText(_directory.Sub("f"), content);
        Assert.Null(HttpSettingsFile.TryRead(_directory.Sub("f"), out var settings));
        return settings;
    }
}
