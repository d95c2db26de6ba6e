using System.IO.Enumeration;
using Xunit;

namespace KvNode.Tidy;

/// <summary>The inventory of the data directory agrees with the sources and the image.</summary>
public sealed class DataFilesTests
{
    [Fact]
    public void EachNameHasARow() => SourceTree.ExpectNone(
        typeof(DataFiles).GetFields().Select(static field => (string)field.GetRawConstantValue()!)
            .Except([DataFiles.DraftSuffix, .. DataFiles.All.Select(static file => file.Name.Split(["/", "*", "ID"], StringSplitOptions.None)[0])], StringComparer.Ordinal));

    [Fact]
    public void EachOwnerIsASourceFile() => SourceTree.ExpectNone(
        DataFiles.All.Select(static file => file.Owner + ".cs").Except(SourceTree.Under(["src"], ".cs").Select(static path => Path.GetFileName(path)), StringComparer.Ordinal));

    [Fact]
    public void TheEntryPointKnowsTheRowsAndNoOtherFilesOfANode()
    {
        var function = SourceTree.Read("deploy/redis-entrypoint.sh").Split("is_of_server() {")[1].Split("esac")[0];
        Assert.Contains($"case ${{1%{DataFiles.DraftSuffix}}} in", function, StringComparison.Ordinal);
        var cases = function.Split('\n').Where(static line => line.EndsWith(") ;;", StringComparison.Ordinal));
        string[] patterns = [.. cases.SelectMany(static line => line.Split(')')[0].Split('|', StringSplitOptions.TrimEntries))];
        var ofNode = DataFiles.All.Select(static file => file.Name.Split('/')[0].Replace('*', '7').Replace("ID", "0123456789abcdef", StringComparison.Ordinal));
        string[] names = ["dump.rdb", "appendonly.aof", "appendonlydir", .. ofNode];
        SourceTree.ExpectNone(names.Where(name => !Array.Exists(patterns, pattern => Matches(pattern, name))));
        SourceTree.ExpectNone(patterns.Where(pattern => !Array.Exists(names, name => Matches(pattern, name))));

        static bool Matches(string pattern, string name) => FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false);
    }
}
