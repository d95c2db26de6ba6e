using System.Text;
using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The syntax of the file of <c>--config</c>.</summary>
public sealed class ConfigFileTests : IDisposable
{
    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("requirepass 's3cret'", "s3cret")]
    [InlineData("requirepass \"s3cret\"", "s3cret")]
    [InlineData("RequirePass\ts3cret \t", "s3cret")]
    [InlineData(@"requirepass 'it\'s \n'", @"it's \n")]
    [InlineData("requirepass \"a\\\"b\\\\c\\x41\\t\\xc3\\xa9\"", "a\"b\\cA\té")]
    [InlineData("requirepass \"s3cret # prod\"", "s3cret # prod")]
    [InlineData("requirepass '= s3cret'", "= s3cret")]
    [InlineData("requirepass #s3cret", "#s3cret")]
    [InlineData("requirepass =s3#cret", "=s3#cret")]
    [InlineData(@"requirepass a\tb", @"a\tb")]
    public void QuotesMeanWhatTheyMeanInRedis(string line, string password)
    {
        Assert.Equal(password, _folder.Options(line).Security.Password);
        Assert.Equal(password, _folder.Options("hz 10\n" + line).Security.Password);
    }

    [Theory]
    [InlineData("requirepass = s3cret", "' = '")]
    [InlineData("requirepass s3cret # prod", "comment")]
    [InlineData("requirepass s3cret\t#prod", "comment")]
    [InlineData("requirepass s3cret ; prod", "comment")]
    [InlineData("requirepass \"s3cret\" # \"prod\"", "comment")]
    [InlineData("requirepass # s3cret", "comment")]
    [InlineData("requirepass \"s3cret", "closing quote")]
    [InlineData("requirepass 's3cret'x", "closing quote")]
    [InlineData("requirepass \"s3cret\" \"other\"", "one value")]
    [InlineData("requirepass \u201Cs3cret\u201D", "typographic")]
    [InlineData("requirepass \"s3cret\\xff\"", "not UTF-8")]
    [InlineData("data \"s3cret\\x00\"", "NUL")]
    [InlineData("requirepass \"\"", "it is empty")]
    [InlineData("requirepass\u00A0s3cret", "U+00A0")]
    [InlineData("requirepass:s3cret", "U+003A")]
    [InlineData("config other.conf", "include")]
    public void AValueThatCouldBeMisreadIsRefusedWithItsLineAndNotRepeated(string line, string reason)
    {
        var refusal = _folder.Refusal("# first\n" + line);
        Assert.StartsWith(_folder.ConfigPath + ":2: ", refusal, StringComparison.Ordinal);
        Assert.Contains(reason, refusal, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", refusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("requirepass=s3cret", "s3cret")]
    [InlineData("--requirepass= s3cret", "s3cret")]
    [InlineData("requirepass a long phrase", "a long phrase")]
    [InlineData("requirepass it's", "it's")]
    [InlineData("requirepass \"a\"b\"", "a\"b")]
    [InlineData("requirepass \"a\\\"", "a\\")]
    public void LinesThatOnlyRelease1ReadsKeepTheirMeaning(string line, string password) =>
        Assert.Equal(password, _folder.Options(line).Security.Password);

    [Theory]
    [InlineData("requirepass a'b'", "a'b'")]
    [InlineData("requirepass \"a\\db\"", "a\\db")]
    public void AValueThatRedisWouldShortenStaysInAFileOfFlagsAndIsRefusedInARedisConf(string line, string password)
    {
        var options = _folder.Options(line);
        Assert.Equal(password, options.Security.Password);
        Assert.Contains(":1: ", Assert.Single(options.Warnings), StringComparison.Ordinal);
        Assert.Contains(":2: it is unclear", _folder.Refusal("hz 10\n" + line), StringComparison.Ordinal);
    }

    [Fact]
    public void ADirectoryThatRelease1MadeOfACommentStillHasTheData()
    {
        Assert.Contains("comment", _folder.Refusal("data @DIR/d # fast disk"), StringComparison.Ordinal);
        _ = Directory.CreateDirectory(_folder.Sub("d # fast disk"));
        Assert.Equal(_folder.Sub("d # fast disk"), _folder.Options("data @DIR/d # fast disk").DataDirectory);
    }

    [Fact]
    public void TheLaterLineWinsAndAddressesAddUp()
    {
        var options = _folder.Options("timeout 1\naddr a:1\nmax-clients 3\ntimeout 2\naddr b:2\nmaxclients 4\nmaxmemory 1\nmaxmemory 2kb");
        Assert.Equal((2, 4, "a:1", "b:2"), (options.IdleSeconds, options.MaxClients, $"{options.Listen}", $"{options.ListenToo.Single()}"));
        Assert.Equal("2048", options.Wanted!.Values["maxmemory"]);
    }

    [Theory]
    [InlineData("yes", true)]
    [InlineData("NO", false)]
    public void YesIsTrueInTheFileInAVariableAndOnTheCommandLine(string word, bool value)
    {
        Assert.Equal(value, _folder.Options($"protected-mode {word}").Security.IsProtected);
        Assert.Equal(value, _folder.Options("", "--protected-mode", word).Security.IsProtected);
        Assert.Equal(value, _folder.Options("", $"-cluster-mode={word}").IsClusterMode);
        Assert.Equal(word, _folder.Options("", "--requirepass", word).Security.Password);
        var ofVariable = new CommandLine(name => name == "KVNODE_HANG_UP" ? word : null).Parse([]);
        Assert.Equal(value, Assert.IsType<Invocation.RunNode>(ofVariable).Options.HangsUp);
    }

    [Theory]
    [InlineData("utf-8", "\r\n")]
    [InlineData("utf-8", "\r")]
    [InlineData("utf-16", "\r\n")]
    [InlineData("utf-16BE", "\n")]
    public void EachEncodingAndLineEndGivesTheSameValues(string encoding, string end)
    {
        File.WriteAllText(_folder.ConfigPath, $"requirepass sécret{end}# a comment{end}timeout 7{end}", Encoding.GetEncoding(encoding));
        var options = Assert.IsType<Invocation.RunNode>(_folder.Parse()).Options;
        Assert.Equal(("sécret", 7), (options.Security.Password, options.IdleSeconds));
    }

    [Fact]
    public void Latin1IsFineInACommentAndRefusedInAValue()
    {
        File.WriteAllText(_folder.ConfigPath, "# für alle\nrequirepass sécret\n", Encoding.Latin1);
        Assert.Contains(":2: the line is not UTF-8", Assert.IsType<Invocation.Refuse>(_folder.Parse()).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void AFileWithoutSettingsGetsAWarning() =>
        Assert.Contains("no settings", Assert.Single(_folder.Options("# nothing").Warnings), StringComparison.Ordinal);

    [Fact]
    public void AFileThatIsTooLargeIsRefused() =>
        Assert.Contains("larger than", _folder.Refusal(new string('#', Limits.SettingsFileBytesMax + 1)), StringComparison.Ordinal);

    [Fact]
    public void IncludedFilesCountInTheirPlaceAndInTheOrderOfTheirNames()
    {
        _folder.Write("conf.d/b.conf", "timeout 2\nmaxclients 2");
        _folder.Write("conf.d/a.conf", "timeout 1\ntcp-keepalive 1");
        _folder.Write("conf.d/.a.conf", "nonsense");
        _folder.Write("conf.d/a.conf.bak", "nonsense");
        var options = _folder.Options("timeout 9\ndir @DIR\ninclude conf.d/*.conf\ninclude conf.d/*.none\nmaxclients 3");
        Assert.Equal((2, 1, 3), (options.IdleSeconds, options.KeepAliveSeconds, options.MaxClients));
    }

    [Fact]
    public void AnIncludeThatFailsIsNamed()
    {
        Assert.Contains("kvnode.conf:2: include: ", _folder.Refusal("\ninclude @DIR/missing.conf"), StringComparison.Ordinal);
        Assert.Contains("kvnode.conf:1: include: ", _folder.Refusal("include @DIR/*/a.conf"), StringComparison.Ordinal);
        Assert.Contains("include itself", _folder.Refusal("include @DIR/kvnode.conf"), StringComparison.Ordinal);
        _folder.Write("other.conf", "\n\nmaxmemroy 1");
        Assert.Contains("other.conf:3: there is no flag", _folder.Refusal("include @DIR/other.conf"), StringComparison.Ordinal);
    }
}
