using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>Code asks for the effect of a cluster level, as in <c>level >= Since.ListBlocks</c>, and not for its number.</summary>
public sealed partial class LevelNameTests
{
    [Fact]
    public void OnlySinceNamesALevelByItsNumber() => SourceTree.ExpectNone(SourceTree.LinesWhere(
        SourceTree.Under(["src"], ".cs").Where(static file => file != "src/KvNode.Commands/Since.cs"), Ordinal.IsMatch));

    [Fact]
    public void EachEffectHasAUse()
    {
        var sources = string.Concat(SourceTree.Under(["src"], ".cs").Select(SourceTree.Read));
        SourceTree.ExpectNone(typeof(Commands.Since).GetFields().Select(static field => $"Since.{field.Name}").Where(name => !sources.Contains(name, StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("if (cx.Level >= ClusterLevel.Fourth)", true)]
    [InlineData("Level = ClusterLevel.Eighth,", true)]
    [InlineData("Level = ClusterLevel.Eleventh,", true)]
    [InlineData("int level = ClusterLevel.First", false)]
    [InlineData("Math.Min(hold, ClusterLevel.OfThisProgram) < ClusterLevel.Minimum", false)]
    public void TheRuleFindsEachNumberButTheFirst(string line, bool isFault) => Assert.Equal(isFault, Ordinal.IsMatch(line));

    /// <summary>The first level has no effect to name: it is what a row or an entry has by default.</summary>
    [GeneratedRegex(@"\bClusterLevel\.(?:Second|Third|[A-Z][a-z]+th)\b")]
    private static partial Regex Ordinal { get; }
}
