using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>The files that a message is about may be the only copy. So a message asks for a new directory, and never for their removal.</summary>
public sealed partial class AdviceTests
{
    [Fact]
    public void NoMessageAdvisesToDeleteData() =>
        SourceTree.ExpectNone(SourceTree.LinesWhere(SourceTree.Under(["src"], ".cs"), static line => AdvisesToDelete(line)));

    [Theory]
    [InlineData("""$"{Layout.FormatVersion}: start with an empty directory");""")]
    [InlineData("""+ "To come back, empty its " """)]
    [InlineData("""WriteLine("empty those and let them join this node.");""")]
    [InlineData("""Remedy = "Delete the log, and start again";""")]
    public void SuchAdviceIsFound(string line) => Assert.True(AdvisesToDelete(line));

    private static bool AdvisesToDelete(string line) => !line.TrimStart().StartsWith("//", StringComparison.Ordinal) && Advice().IsMatch(line);

    [GeneratedRegex(
        @"""[^""]*\b((with|on) (an )?empty director|empty (its|those|them|the)\b|(delete|remove|wipe) (its|the|this) (data|director|files|log|store))",
        RegexOptions.IgnoreCase | RegexOptions.ExplicitCapture)]
    private static partial Regex Advice();
}
