using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

public sealed partial class SoakTests
{
    /// <summary>Nothing else runs a test's long form. The script finds the tests of parsers by their trait.</summary>
    [Fact]
    public void TheSoakScriptListsEveryClassWithALongForm()
    {
        var listed = ClassList().Matches(SourceTree.Read("tests/soak.sh")).SelectMany(static list => list.Groups["names"].Value.Split(' ', '\n', '.')).ToList();
        var files = SourceTree.Under(["tests"], "Tests.cs")
            .Where(static file => SourceTree.Read(file) is var text && LongForm().IsMatch(text) && !text.Contains("[Trait(\"Soak\", \"Parsers\")]", StringComparison.Ordinal))
            .ToList();
        Assert.NotEmpty(files);

        // The stage "portable" and the nightly job "arm64" have explicit tests too.
        var others = SourceTree.Read("tests/portable/tests.txt") + SourceTree.Read("tests/portable/stage.sh") + SourceTree.Read("tests/mixed.sh");
        SourceTree.ExpectNone(files.Select(static file => Path.GetFileNameWithoutExtension(file))
            .Where(name => !listed.Contains(name) && !Regex.IsMatch(others, $@"\b{name}\b", RegexOptions.None, TimeSpan.FromMinutes(1))));
    }

    [GeneratedRegex(@"^(soaks|upgrades|trials)=""(?<names>[^""]*)""", RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex ClassList();

    [GeneratedRegex(@"\bSoak\.(IsOn|Time)\b|\bExplicit\s=\strue", RegexOptions.ExplicitCapture)]
    private static partial Regex LongForm();
}
