using System.Text.RegularExpressions;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed partial class HelpTests
{
    private readonly CommandLine _line = new(static _ => null);

    private HelpPage[] Pages => [_line.Pages.Node, .. _line.Pages.Tools];

    [Fact]
    public void EachSubcommandHasAShortPageWithAllItsFlags() => Assert.All(_line.Tools, tool =>
    {
        var help = Say($"help {tool.Name}");
        Assert.Equal((help, help), (Say($"{tool.Name} --help"), Say($"{tool.Name} -h")));
        Assert.Contains($"Usage:\n  kvnode {tool.Name} ", help, StringComparison.Ordinal);
        Assert.InRange(help.Split('\n').Length, 10, tool.Name == "restore" ? 95 : 70);
        Assert.All(tool.Options, option => AssertEntry(option.Name, help));
        AssertEntry(tool.Name, Say("help"));
    });

    [Fact]
    public void EachSettingAndDirectiveWithAnEffectHasAnEntry()
    {
        var help = Say("help");
        Assert.All(RedisSettings.UsedNames.Where(static name => name != "sentinel"), name => AssertEntry($"--{name}", help));
        Assert.All(RedisDirectives.Describe().Entries, static entry => Assert.True(RedisSettings.Knows(entry.Name[2..])));
    }

    [Theory]
    [InlineData("sync", "src/KvNode.Commands/Settings/SyncPair.cs")]
    [InlineData("cli", "src/KvNode.Server/Options/CliArguments.cs")]
    public void ASubcommandWithItsOwnParserListsTheFlagsInItsSource(string name, string file)
    {
        var flags = QuotedFlag().Matches(File.ReadAllText(Path.Combine(Repository.Root, file))).Select(static match => match.Value.Trim('"')).Append("--help");
        var listed = _line.Pages.Of(name).Flags.Select(static flag => flag.Name);
        Assert.Equal(flags.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void EachEntryHasAMeaningInPlainTextThatFits() => Assert.All(Pages, static page =>
    {
        Assert.All(page.Groups.SelectMany(static group => group.Entries), static entry => Assert.NotEmpty(entry.Meaning));
        Assert.Distinct(page.Flags.Select(static flag => flag.Name), StringComparer.Ordinal);
        Assert.DoesNotMatch($@"`|\]\(|.{{{HelpText.WidthMax + 1}}}", HelpText.Write(page));
    });

    [Fact]
    public void TheManualPageHasEachEntryOfTheHelpInTheSectionOfItsCommand()
    {
        var sections = Say("--man-page").Split("\n.SH KVNODE ");
        Assert.Equal(Pages.Length, sections.Length);
        foreach (var (page, section) in Pages.Zip(sections))
        {
            Assert.All(page.Groups.SelectMany(static group => group.Entries), entry =>
            {
                Assert.Contains($".TP\n\\fB{ManualPage.Escape(entry.Name)}\\fR", section, StringComparison.Ordinal);
                Assert.Contains(ManualPage.Escape(HelpText.Plain(entry.Meaning)), section, StringComparison.Ordinal);
            });
        }
    }

    [Fact]
    public void TheManualPageKeepsTheCharactersThatPeopleType() =>
        Assert.Equal(@"\-\-a \(aq\(tib\en\(aq \(dq\(ha\[u00B5]\(dq", ManualPage.Escape("--a '~b\\n' \"^µ\""));

    [Fact]
    public void EachExampleParses() => Assert.All(Pages, page =>
    {
        Assert.NotEmpty(page.Examples);
        foreach (var example in page.Examples.Select(static example => example.Split('|', '>')[0].Trim()))
        {
            Assert.Null((Parse(example) as Invocation.Refuse)?.Reason);
            Assert.Same(page, _line.Pages.OfLine(example.Split(' ')));
        }
    });

    [Theory]
    [InlineData("--maxmemory", "kvnode:\n  --maxmemory SIZE  (default 0)  [KVNODE_MAXMEMORY]\n")]
    [InlineData("to-time", "kvnode restore:\n  --to-time TIME\n")]
    [InlineData("--flush", "kvnode sync:\n  --flush\n")]
    [InlineData("-p", "kvnode cli, kvnode shards:\n  -p PORT\n")]
    public void HelpShowsOneFlag(string flag, string begin) => Assert.StartsWith(begin, Say($"help {flag}"), StringComparison.Ordinal);

    [Theory]
    [InlineData("restor a", "restore")]
    [InlineData("snyc a b --once", "sync")]
    [InlineData("version", "--version")]
    [InlineData("help bakup", "backup")]
    [InlineData("completion zhs", "zsh")]
    [InlineData("--max-memory 1gb", "--maxmemory")]
    [InlineData("-durabilty=low", "--durability")]
    [InlineData("--consist low", "--consistency")]
    [InlineData("redis-server --port 1 --apendfsync no", "--appendfsync")]
    [InlineData("--durability hgih", "high")]
    [InlineData("--loglevel notic", "notice")]
    [InlineData("--maxmemory-policy allkey-lru", "allkeys-lru")]
    [InlineData("restore --totime now a", "--to-time")]
    [InlineData("--data d restore a -detach", "--detach")]
    [InlineData("sync a:1 b:1 --flsuh", "--flush")]
    [InlineData("cli --wiat 1 PING", "--wait")]
    [InlineData("ping", "kvnode cli ping")]
    [InlineData("shards --usr u", "--user")]
    [InlineData("shards rebalanse a:1", "rebalance")]
    [InlineData("shards drain a:1 --dryrun", "--dry-run")]
    public void ATypoGetsASuggestion(string line, string meant) => Assert.EndsWith($". Did you mean '{meant}'?", Refusal(line), StringComparison.Ordinal);

    [Theory]
    [InlineData("nonsense")]
    [InlineData("--nonsense")]
    [InlineData("--durability 1")]
    [InlineData("--requirepass --dta --rejoin")]
    [InlineData("-data d --hz 1 --rejoin")]
    [InlineData("cli --wait x AUTH --users")]
    public void OtherMistakesGetNone(string line) => Assert.DoesNotContain("Did you mean", Refusal(line), StringComparison.Ordinal);

    [Fact]
    public void AFlagOfAnotherSubcommandNamesIt() => Assert.EndsWith("--flush belongs to kvnode sync", Refusal("restore a --flush"), StringComparison.Ordinal);

    [Fact]
    public void AFlagThatTheParserTookForAnArgumentIsNamed() => Assert.Contains("There is no flag --totime.", Refusal("restore --totime now a"), StringComparison.Ordinal);

    [Theory]
    [InlineData("--data d cli PING", "Write 'kvnode cli' first")]
    [InlineData("shards -p", "-p needs a value")]
    [InlineData("shards --user", "--user needs a value")]
    [InlineData("shards add a:1", "write kvnode shards add [flags] ADDRESS NODE")]
    [InlineData("shards drain 4920", "an address is HOST:PORT")]
    [InlineData("shards rebalance a:1 b:1", "write kvnode shards rebalance")]
    [InlineData("shards create a:1 --members", "--members needs a value")]
    [InlineData("shards create a:1 --members 0", "--members: ")]
    [InlineData("shards add a:1 b:1 --accept meet,data", "and not 'data'")]
    [InlineData("shards check a:1 --accept", "--accept: it takes a list of requests, feeds, rules, backup, meet, clients, unchecked")]
    [InlineData("shards drain a:1 --accept meet", "drain has no flag '--accept'")]
    [InlineData("shards rebalance a:1 --keep", "rebalance has no flag '--keep'")]
    [InlineData("shards drain a:1 --dry-run=false", "--dry-run takes no value")]
    [InlineData("shards --user u create a:1", "no password of the user 'u'")]
    [InlineData("shards --dry-run a:1", "write kvnode shards [--config")]
    public void AMisplacedOrMissingWordIsNamed(string line, string text) => Assert.Contains(text, Refusal(line), StringComparison.Ordinal);

    [Fact]
    public void ATypoInAFileGetsASuggestion()
    {
        using var directory = new TempDirectory("typo");
        File.WriteAllText(directory.Sub("a.conf"), "durabilty low\n");
        Assert.EndsWith("Did you mean 'durability'?", Refusal(directory.Sub("a.conf")), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("help")]
    [InlineData("completion")]
    public void TheseSubcommandsAreValuesElsewhere(string word)
    {
        Assert.Equal(word, Assert.IsType<Invocation.RunNode>(Parse($"--data {word}")).Options.DataDirectory);
        Assert.Equal(new Invocation.Check(word, word), Parse($"check {word}"));
    }

    [Theory]
    [InlineData("re", "restore recover")]
    [InlineData("help sy", "sync")]
    [InlineData("completion ", "bash zsh fish")]
    [InlineData("--durability ", "low medium high")]
    [InlineData("--durability=m", "--durability=medium")]
    [InlineData("--maxmemory-policy allkeys-l", "allkeys-lru allkeys-lfu")]
    [InlineData("--cluster-mode --jo", "--join")]
    [InlineData("--data log --jo", "--join")]
    [InlineData("--data d restore a --to", "--to-time --to-end")]
    [InlineData("--compression no restore a --to", "--to-time --to-end")]
    [InlineData("help --to-t", "--to-time")]
    [InlineData("sync --fl", "--flush")]
    [InlineData("shards ", "check create add rebalance drain")]
    [InlineData("shards add --d", "--dry-run")]
    [InlineData("--data ", "")]
    [InlineData("check ", "")]
    public void CompletionFollowsTheLine(string line, string candidates) =>
        Assert.Equal(candidates, string.Join(' ', Say($"--complete {line}").Split('\n').Select(static candidate => candidate.Split('\t')[0])).Trim());

    private static void AssertEntry(string name, string help) => Assert.Matches($@"\n  {name}\s", help);

    [GeneratedRegex("\"--?[a-z][-a-z]*\"")]
    private static partial Regex QuotedFlag();

    private Invocation Parse(string line) => Application.Parse(_line, line.Split(' '));

    private string Say(string line) => Assert.IsType<Invocation.Say>(Parse(line)).Text;

    private string Refusal(string line) => Assert.IsType<Invocation.Refuse>(Parse(line)).Reason;
}
