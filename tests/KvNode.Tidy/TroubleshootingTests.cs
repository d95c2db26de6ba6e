using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Tidy;

/// <summary>The index of <c>docs/troubleshooting.md</c> has each error code and each exit code of a node, and no other.</summary>
public sealed partial class TroubleshootingTests
{
    /// <summary>These words begin a sentence in the source, and are no error codes.</summary>
    private static readonly string[] OtherWords =
    [
        "ADDSLOTS", "ALTER", "DIALECT", "EXEC", "FAILOVER", "FILE", "FLUSHDB", "GET", "JSON", "KVNCRYPT", "LMDB", "LOAD", "MULTI", "NOSORT",
        "OBJECT", "OPTIN", "PDEL", "POSIX", "PREFIX", "REPLICAOF", "RESP", "SEARCH", "SLEEP", "STORE", "UPDATE", "VSIM", "WITHCURSOR", "XNACK",
        "CHECK", "COUNT", "DURATION", "METRICS", "SAMPLE", "SLOTS",
    ];

    [Fact]
    public void EveryErrorCodeIsListed()
    {
        var replied = SourceTree.Under(["src"], ".cs").SelectMany(static file => Codes(ErrorLiteral(), SourceTree.Read(file))).Except(OtherWords, StringComparer.Ordinal).ToArray();
        var listed = Codes(ListedError(), Section("error-replies")).ToArray();
        SourceTree.ExpectNone(replied.Except(listed, StringComparer.Ordinal).Select(static code => $"add {code} to the page, or to {nameof(OtherWords)}"));
        SourceTree.ExpectNone(listed.Except(replied, StringComparer.Ordinal).Select(static code => $"no reply has the code {code}"));
    }

    [Fact]
    public void EveryExitCodeOfAFailedNodeHasARemedy()
    {
        var listed = Markdown.Rows(Section("a-node-exits")).SelectMany(static row => row[0].Split(", "))
            .Where(static code => code.All(char.IsAsciiDigit)).Select(static code => int.Parse(code, CultureInfo.InvariantCulture));
        Assert.Equal(ExitCodes.Table.Select(static row => row.Code).Where(static code => code is not (ExitCodes.Ok or ExitCodes.Differs)), listed.Order());
    }

    private static string Section(string anchor) => Markdown.Sections(SourceTree.Read("docs/troubleshooting.md"))[anchor].Single();

    private static IEnumerable<string> Codes(Regex pattern, string text) => pattern.Matches(text).Select(static match => match.Groups["code"].Value);

    [GeneratedRegex(@"""-?(?<code>[A-Z]{3,}) (\{|[A-Za-z][a-z])", RegexOptions.ExplicitCapture)]
    private static partial Regex ErrorLiteral();

    [GeneratedRegex(@"`-(?<code>[A-Z]+)", RegexOptions.ExplicitCapture)]
    private static partial Regex ListedError();
}
