using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Commands.Settings;
using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Tidy;

/// <summary>
/// The README and the pages in <c>docs</c> say of commands, flags and exit codes what the code says. With <c>KVNODE_REWRITE=1</c>
/// in the environment the tables are written from the code instead; read the diff.
/// </summary>
public sealed partial class ReadmeTests
{
    private const string Readme = "README.md";
    private const string Index = "docs/README.md";
    private const string Performance = "docs/reference/performance.md";

    private static IEnumerable<string> Pages => SourceTree.Under(["docs"], ".md");

    [Fact]
    public void CommandTableIsTheCodes() => ExpectTable("docs/reference/commands.md", "commands", CommandList.Write());

    [Fact]
    public void FlagTableIsTheCodes()
    {
        var table = new StringBuilder("| flag | default | meaning |\n| --- | --- | --- |\n");
        foreach (var setting in new CommandLine(static _ => null).Settings)
        {
            // The page gives this rule in place of a column.
            Assert.Equal($"KVNODE_{setting.Flag[2..].ToUpperInvariant().Replace('-', '_')}", setting.Variable);
            var otherwise = setting.Default.Length == 0 ? "" : $"`{setting.Default}`";
            AppendRow(table, $"`{setting.Flag} {setting.Value}`", otherwise, setting.Meaning);
        }

        ExpectTable("docs/reference/configuration.md", "flags", table);
    }

    [Fact]
    public void TableOfTheClustersSettingsIsTheCodes()
    {
        var table = new StringBuilder("| setting | default | meaning |\n| --- | --- | --- |\n");
        foreach (var row in ClusterSettings.Rows)
        {
            AppendRow(table, $"`{row.Name}`", $"`{row.TextOf(ClusterSettings.OfNewCluster)}`", row.Meaning);
        }

        ExpectTable("docs/reference/configuration.md", "settings of the cluster", table);
    }

    [Fact]
    public void ExitCodeTableIsTheCodes()
    {
        var table = new StringBuilder("| code | meaning |\n| --- | --- |\n");
        foreach (var (code, meaning) in ExitCodes.Table)
        {
            AppendRow(table, $"{code}", meaning);
        }

        ExpectTable("docs/reference/configuration.md", "exit codes", table);
    }

    [Fact]
    public void TableOfTheDataDirectoryIsTheCodes()
    {
        var table = new StringBuilder("| name | content | owner | forget | recover | restore | repair |\n| --- | --- | --- | --- | --- | --- | --- |\n");
        foreach (var file in DataFiles.All)
        {
            var content = file.IsBesideLog ? $"{file.Content}; in `--log-dir`" : file.Content;
            AppendRow(table, $"`{file.Name}`", content, $"`{file.Owner}`", CellOf(file.Forget), CellOf(file.Recover), CellOf(file.Restore), CellOf(file.Repair));
        }

        ExpectTable("docs/reference/data-directory.md", "files", table);

        static string CellOf(FileEffect effect) => effect == FileEffect.Keeps ? "" : effect.ToString().ToLowerInvariant();
    }

    [Fact]
    public void EveryLinkInADocumentLeadsSomewhere()
    {
        var dead = new List<string>();
        foreach (var file in SourceTree.Under([], ".md"))
        {
            foreach (Match match in Link().Matches(SourceTree.Read(file)))
            {
                var (target, anchor) = (match.Groups["target"].Value, match.Groups["anchor"].Value);
                var path = Path.Combine(Repository.Root, target.Length == 0 ? file : Path.Combine(Path.GetDirectoryName(file)!, target));
                if (!target.Contains("://", StringComparison.Ordinal)
                    && (!Path.Exists(path) || (anchor.Length > 0 && !Markdown.Sections(File.ReadAllText(path)).Contains(anchor))))
                {
                    dead.Add($"{file}: {match.Value}");
                }
            }
        }

        SourceTree.ExpectNone(dead);
    }

    [Fact]
    public void IndexHasEveryPage()
    {
        var besideTheReadme = SourceTree.Under([], ".md").Where(static file => !file.Contains('/', StringComparison.Ordinal));
        Assert.Contains(Index, LinksOf(Readme), StringComparer.Ordinal);
        Assert.Contains("docs/reference/commands.md", Pages, StringComparer.Ordinal);
        SourceTree.ExpectNone(Pages.Concat(besideTheReadme).Except(LinksOf(Index).Append(Index), StringComparer.Ordinal));
    }

    [Fact]
    public void EachGuideLinksToItsReference() => SourceTree.ExpectNone(
        from reference in SourceTree.Under(["docs/reference"], ".md")
        let guide = $"docs/{Path.GetFileName(reference)}"
        where Pages.Contains(guide, StringComparer.Ordinal) && !LinksOf(guide).Contains(reference, StringComparer.Ordinal)
        select guide);

    [Fact]
    public void HeadlineFiguresAreRoundedCellsOfThePerformancePage()
    {
        var sections = Markdown.Sections(SourceTree.Read(Performance));
        var headlines = Markdown.Rows(Markdown.Sections(SourceTree.Read(Readme))["kvnode"].Single());
        Assert.Equal(4, headlines.Count);
        Assert.Contains("#compared-with-etcd", headlines[0][0], StringComparison.Ordinal);
        foreach (var headline in headlines)
        {
            // A headline has a link to its table, the other server, and a cell each for SET and GET.
            var link = Link().Match(headline[0]);
            Assert.Equal(Performance, link.Groups["target"].Value);
            var rows = Markdown.Rows(sections[link.Groups["anchor"].Value].Single());
            Assert.Equal((CellOf("SET"), CellOf("GET")), (headline[2], headline[3]));

            string CellOf(string command)
            {
                if (headline[1].Contains("etcd", StringComparison.Ordinal))
                {
                    return RoundRatio(Assert.Single(rows, row => row[0] == $"{command}, 50 connections")[1]);
                }

                if (headline[1].Contains("replicas", StringComparison.Ordinal))
                {
                    // A primary answers a GET without its replicas, so that table has only writes.
                    return command == "GET" ? "as below" : RoundRatio($"{RateOf("KvNode") / RateOf("Valkey")}");
                }

                // The row has the rates of one node and of three, the peers' rates, and the two ratios.
                var row = Assert.Single(rows, row => row[0] == command);
                var (rate, ratio) = headline[0].StartsWith("[one ", StringComparison.Ordinal) ? (row[1], row[^2]) : (row[2], row[^1]);
                return $"{RoundRatio(ratio.Trim('*'))} ({RoundRate(rate.Split('k')[0])}k/s)";
            }

            double RateOf(string server) => double.Parse(Assert.Single(rows, row => row[0] == "`SET` of 100 B" && row[1] == server)[2], CultureInfo.InvariantCulture);
        }
    }

    [Fact]
    public void TheComparisonOfAllCommandsHasTheRoundedMeansOfTheGuide()
    {
        var classes = Markdown.Rows(Markdown.Sections(SourceTree.Read("docs/performance.md"))["all-commands"].Single());
        Assert.Equal(
            classes.Take(4).Select(static row => $"{row[0]} {row[1]} {decimal.Parse(row[2], CultureInfo.InvariantCulture):0.0}×"),
            Markdown.Rows(Markdown.Sections(SourceTree.Read(Readme))["speed-of-all-commands"].Single()).Select(static row => string.Join(' ', row)),
            StringComparer.Ordinal);
    }

    [Theory]
    [InlineData("0.59", "0.6×")]
    [InlineData("0.75", "0.7×")]
    [InlineData("0.99", "1×")]
    [InlineData("5.07", "5×")]
    [InlineData("17.86", "15×")]
    public void RatiosAreRoundedToTheNoise(string cell, string shown) => Assert.Equal(shown, RoundRatio(cell));

    /// <summary>The text of such a link has the rounded cells of one row, in their order.</summary>
    [Fact]
    public void FiguresInLinksToThePerformancePageAreItsCells()
    {
        var sections = Markdown.Sections(SourceTree.Read(Performance));
        var links = LinkWithFigures().Matches(SourceTree.Read(Readme));
        Assert.NotEmpty(links);
        foreach (Match link in links)
        {
            string[] figures = [.. link.Groups["figure"].Captures.Select(static figure => WithoutCommas(figure.Value))];
            Assert.Contains(
                Markdown.Rows(sections[link.Groups["anchor"].Value].Single()),
                row => row.Skip(1).Take(figures.Length).Select(RoundRate).SequenceEqual(figures, StringComparer.Ordinal));
        }

        static string WithoutCommas(string figure) => figure.Replace(",", "", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Readme)]
    [InlineData(Performance)]
    [InlineData("docs/performance.md")]
    [InlineData("bench/README.md")]
    public void RatiosAndRatesStandInTablesOnly(string page) =>
        SourceTree.ExpectNone(SourceTree.LinesWhere([page], static line => !line.StartsWith('|') && RatioOrRate().IsMatch(line)));

    [Theory]
    [InlineData("GET is 18 times as fast as in etcd.", true)]
    [InlineData("It reaches 0.8 of Redis.", true)]
    [InlineData("A page makes 12.9 k/s.", true)]
    [InlineData("Redis 7.0.15 runs on 2 CPUs.", false)]
    public void RatiosAndRatesAreFound(string line, bool isFound) => Assert.Equal(isFound, RatioOrRate().IsMatch(line));

    [Fact]
    public void EveryTranscriptBeginsWithACommand()
    {
        Assert.True(Transcript().Count(SourceTree.Read(Readme)) >= 5);
        foreach (var file in Pages.Append(Readme))
        {
            Assert.All(
                Transcript().Matches(SourceTree.Read(file)),
                static match => Assert.StartsWith("$ ", match.Groups["text"].Value, StringComparison.Ordinal));
        }
    }

    /// <summary>A cell may differ by half in the next run, so a ratio keeps one digit, and a tie goes down. From ten on it goes down to a multiple of five.</summary>
    private static string RoundRatio(string cell)
    {
        var ratio = decimal.Parse(cell, CultureInfo.InvariantCulture);
        var step = ratio < 1 ? 0.1m : 1;
        var rounded = ratio < 10 ? Math.Ceiling((ratio / step) - 0.5m) * step : Math.Floor(ratio / 5) * 5;
        return rounded.ToString("0.#×", CultureInfo.InvariantCulture);
    }

    /// <summary>A rate keeps two digits. A cell that is no number stays as it is.</summary>
    private static string RoundRate(string cell) => double.TryParse(cell, CultureInfo.InvariantCulture, out var rate)
        ? double.Parse(rate.ToString("G2", CultureInfo.InvariantCulture), CultureInfo.InvariantCulture).ToString(CultureInfo.InvariantCulture)
        : cell;

    /// <summary>The files that a page links to, as paths from the root.</summary>
    private static IEnumerable<string> LinksOf(string page) => Link().Matches(SourceTree.Read(page)).Select(link =>
        Path.GetRelativePath(Repository.Root, Path.Combine(Repository.Root, Path.GetDirectoryName(page)!, link.Groups["target"].Value)));

    private static void AppendRow(StringBuilder table, params string[] cells) =>
        table.Append("| ").AppendJoin(" | ", cells.Select(static cell => cell.Replace("|", "\\|", StringComparison.Ordinal))).Append(" |\n");

    private static void ExpectTable(string page, string name, StringBuilder rows)
    {
        var text = SourceTree.Read(page);
        var begin = $"<!-- table: {name} -->\n";
        const string End = "<!-- end -->";
        var start = text.IndexOf(begin, StringComparison.Ordinal);
        Assert.True(start >= 0, $"{page} has no place for the table of {name}");
        start += begin.Length;
        var end = text.IndexOf(End, start, StringComparison.Ordinal);
        var expected = rows.ToString();
        if (Environment.GetEnvironmentVariable("KVNODE_REWRITE") == "1")
        {
            File.WriteAllText(Path.Combine(Repository.Root, page), text[..start] + expected + text[end..]);
        }
        else
        {
            Assert.Equal(expected, text[start..end]);
        }
    }

    [GeneratedRegex(@"\]\((?<target>[^)#\s]*)(\#(?<anchor>[^)\s]+))?\)", RegexOptions.ExplicitCapture)]
    private static partial Regex Link();

    [GeneratedRegex(@"\[(?>[^\]0-9]*(?<figure>[0-9]+([,.][0-9]+)*))+[^\]0-9]*\]\(docs/reference/performance\.md\#(?<anchor>[^)]+)\)", RegexOptions.ExplicitCapture)]
    private static partial Regex LinkWithFigures();

    [GeneratedRegex(@"[0-9] times\b|[0-9]\.[0-9]+ of\b|[0-9] ?[kM]/s\b")]
    private static partial Regex RatioOrRate();

    [GeneratedRegex(@"^```console( node)?\n(?<text>.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex Transcript();
}
