using System.Reflection;
using System.Text.RegularExpressions;
using KvNode.Testing;
using Xunit;

namespace KvNode.Raft.Tests.Scenarios;

/// <summary>Each row of the catalogue has a test, or a reason in the table of README.md.</summary>
public sealed partial class CatalogueTests
{
    /// <summary>How many rows each section of the catalogue has; ids run from 01.</summary>
    private static readonly (char Section, int Rows)[] Sections =
    [
        ('E', 30), ('P', 26), ('R', 36), ('F', 12), ('S', 19), ('A', 10), ('L', 11), ('T', 12), ('M', 27), ('X', 14),
    ];

    [Fact]
    public void TestsAndRemarksNameOnlyRowsOfTheCatalogue()
    {
        Assert.Equal(197, Rows().Count());
        Assert.Empty(Tests().Select(test => test[..3]).Except(Rows()));
        Assert.Empty(Table().Select(line => line.Id).Except(Rows()));
    }

    [Fact]
    public void ARowWithoutATestSaysWhy()
    {
        var remarks = Table().ToDictionary(StringComparer.Ordinal);
        foreach (var id in Rows())
        {
            var tested = Tests().Any(test => test.StartsWith(id + "_", StringComparison.Ordinal));
            Assert.True(tested || ReasonWord().IsMatch(remarks.GetValueOrDefault(id, "")), $"{id} has neither a test nor a reason");
        }
    }

    private static IEnumerable<string> Rows() =>
        Sections.SelectMany(section => Enumerable.Range(1, section.Rows).Select(row => $"{section.Section}{row:00}"));

    private static string[] Tests() =>
    [
        .. typeof(CatalogueTests).Assembly.GetTypes()
            .Where(type => type.Namespace == typeof(CatalogueTests).Namespace)
            .SelectMany(type => type.GetMethods(
                BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.DeclaredOnly))
            .Where(method => method.GetCustomAttributes<FactAttribute>().Any() && TestName().IsMatch(method.Name))
            .Select(method => method.Name),
    ];

    private static (string Id, string Text)[] Table()
    {
        var readme = Path.Combine(Repository.Root, "tests", "KvNode.Raft.Tests", "Core", "Scenarios", "README.md");
        return
        [
            .. File.ReadLines(readme).Select(line => TableLine().Match(line)).Where(match => match.Success)
                .Select(match => (match.Groups["id"].Value, match.Groups["text"].Value)),
        ];
    }

    [GeneratedRegex(@"^\| (?<id>[A-Z]\d\d) \| (?<text>.+) \|$", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex TableLine();

    [GeneratedRegex(@"\b[A-Z]\d\d_\w+", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex TestName();

    [GeneratedRegex("(elsewhere|not for us): .+", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex ReasonWord();
}
