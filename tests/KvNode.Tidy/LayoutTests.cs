using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>The layout of the projects that are the program. A new type of value or a new feature of Transfer needs no line here.</summary>
public sealed partial class LayoutTests
{
    private const string Server = "src/KvNode.Server";
    private const string Raft = "src/KvNode.Raft";
    private const int ClassLinesMax = 800;
    private const int ProjectPercentMax = 30;

    /// <summary>Each project's layers, lowest first. A layer includes its subfolders, and <c>*</c> stands for all folders that are not named.</summary>
    private static readonly Dictionary<string, string[]> Layers = new(StringComparer.Ordinal)
    {
        ["src/KvNode.Protocol"] = ["", "Resp", "Rdb", "Client"],
        ["src/KvNode.Commands"] = ["", "PubSub", "Settings", "Stats", "Clients", "Table", "Users", "Types/Common", "Types/*", "Types", "Keys", "Projections", "Feeds", "Scripting"],
        ["src/KvNode.Search"] = ["", "Schemas", "Expressions", "Records", "Queries", "Aggregates", "Hybrid", "Indexes"],
        ["src/KvNode.Transfer"] = ["", "*"],
        ["src/KvNode.Shards"] = ["", "*"],
        ["src/KvNode.Archive"] = ["", "Stores", "Format", "Reading", "Writing"],
        [Server] = ["", "Execution", "Upgrade", "Admin", "Sessions", "Http", "Options", "Network", "Front", "Health", "Backups", "Configuration", "RedisFiles", "Hosting", "Tools"],
    };

    /// <summary>The classes that may exceed <see cref="ClassLinesMax"/>, each up to its own ceiling. This list and its ceilings only shrink.</summary>
    private static readonly Dictionary<(string Project, string Class), int> Ceilings = new()
    {
        // Elections, replication, reads and changes of the members share most of its fields, so parts would read each other's. etcd's core is one type too.
        [(Raft, "RaftCore")] = 3030,

        // It implements all of IConsensusEngine, and most members need its threads, its mailbox and the parts that exist only after its start.
        [(Raft, "RaftEngine")] = 1694,
    };

    public static TheoryData<string> Projects => [.. Layers.Keys];

    [Theory]
    [MemberData(nameof(Projects))]
    public void AFolderUsesOnlyTheLayersBeforeIt(string project) =>
        SourceTree.ExpectNone(ArrowsOf(project).Where(arrow => LayerOf(project, arrow.To) > LayerOf(project, arrow.From)).Select(static arrow => $"{arrow}"));

    /// <summary>A folder and its subfolders may use each other, as a type lists the commands of its subfolder.</summary>
    [Theory]
    [MemberData(nameof(Projects))]
    public void FoldersBesideEachOtherFormNoCircle(string project)
    {
        var arrows = ArrowsOf(project).Select(BetweenSiblings).OfType<Arrow>().ToList();
        while (arrows.Select(static arrow => arrow.From).ToHashSet() is var users
            && arrows.Select(static arrow => arrow.To).ToHashSet() is var used
            && arrows.RemoveAll(arrow => !users.Contains(arrow.To) || !used.Contains(arrow.From)) > 0)
        {
            // An arrow to a folder that uses none, or from one that none uses, is on no circle.
        }

        SourceTree.ExpectNone(arrows.Select(static arrow => $"{arrow}"));
    }

    /// <summary>In Server a namespace is a layer.</summary>
    [Theory]
    [MemberData(nameof(Projects))]
    public void ANamespaceIsAFolder(string project) => SourceTree.ExpectNone(
        from file in SourceTree.Under([project], ".cs").Except([$"{Server}/Program.cs"])
        let folders = FolderArrows.FolderOf(project, file).Split('/', StringSplitOptions.RemoveEmptyEntries)
        let name = string.Join('.', [Path.GetFileName(project), .. project == Server ? folders.Take(1) : folders])
        where !SourceTree.Read(file).Contains($"namespace {name};", StringComparison.Ordinal)
        select $"{file} belongs to {name}");

    /// <summary>A part that is looked up by its type is null if somebody forgets it. A required property of <c>NodeControl</c> fails the build.</summary>
    [Fact]
    public void ServerLooksUpNoPartByItsType() => Assert.Equal(
        [$"{Server}/Hosting/NodeControl.cs"],
        FolderArrows.CodeOf(Server).Where(static pair => pair.Value.Contains("Part<", StringComparison.Ordinal)).Select(static pair => pair.Key));

    [Fact]
    public void TheNodeKnowsTheArchiveOnlyAsAFeature()
    {
        var code = FolderArrows.CodeOf(Server);
        Assert.Contains("Feature.Of<ArchiveFeature>()", code[$"{Server}/Hosting/Features.cs"], StringComparison.Ordinal);
        SourceTree.ExpectNone(SourceTree.Under([$"{Server}/Execution", $"{Server}/Sessions"], ".cs")
            .Concat("Node NodeParts ServingNode RepairingNode Admission Periodic NodeFeatures".Split(' ').Select(static name => $"{Server}/Hosting/{name}.cs"))
            .Where(file => code[file].Contains("archiv", StringComparison.OrdinalIgnoreCase)));
    }

    [Theory]
    [MemberData(nameof(Projects))]
    [InlineData(Raft)]
    [InlineData("src/KvNode.Storage")]
    public void AClassIsOneRoomWithAllItsPartialFiles(string project) => SourceTree.ExpectNone(
        from type in LinesOfTypes(project)
        let linesMax = Ceilings.GetValueOrDefault((project, type.Key), ClassLinesMax)
        where type.Value > linesMax
        select $"{type.Key} has {type.Value} lines, and may have {linesMax}");

    [Fact]
    public void AClassWithACeilingStillNeedsIt() => SourceTree.ExpectNone(
        from listed in Ceilings.Keys
        where LinesOfTypes(listed.Project).GetValueOrDefault(listed.Class) <= ClassLinesMax
        select $"{listed.Class} has at most {ClassLinesMax} lines: remove it from {nameof(Ceilings)}");

    [Fact]
    public void NoProjectHasMostOfTheCode()
    {
        var lines = SourceTree.Under(["src"], ".cs").GroupBy(static file => file.Split('/')[1]).ToDictionary(
            static files => files.Key, static files => files.Sum(static file => SourceTree.Read(file).Count(static c => c == '\n')));
        var all = lines.Values.Sum();
        SourceTree.ExpectNone(lines.Where(pair => 100L * pair.Value > (long)ProjectPercentMax * all).Select(pair => $"{pair.Key} has {pair.Value} of {all} lines"));
    }

    /// <summary>By the name of each type, with its partial files added up.</summary>
    private static Dictionary<string, int> LinesOfTypes(string project)
    {
        var types = SourceTree.Under([project], ".cs").SelectMany(static file => TypeWithBody().Matches(SourceTree.Read(file))).ToList();
        Assert.NotEmpty(types);
        return types.GroupBy(static type => type.Groups["name"].Value, StringComparer.Ordinal).ToDictionary(
            static parts => parts.Key, static parts => parts.Sum(static part => part.Value.Count(static c => c == '\n') + 1), StringComparer.Ordinal);
    }

    /// <summary>The program's entry stands in the root, and calls Tools.</summary>
    private static List<Arrow> ArrowsOf(string project)
    {
        var arrows = FolderArrows.Of(project).Concat(FolderArrows.OfUsings(project)).Where(static arrow => arrow.File != $"{Server}/Program.cs").ToList();
        Assert.Contains(arrows, static arrow => arrow.From != arrow.To);
        return arrows;
    }

    private static int LayerOf(string project, string folder)
    {
        var parent = Path.GetDirectoryName(folder) ?? "";
        var layer = Array.IndexOf(Layers[project], folder) is >= 0 and var own ? own : Array.IndexOf(Layers[project], Path.Combine(parent, "*"));
        Assert.True(layer >= 0 || parent.Length > 0, $"{project}: say in {nameof(LayoutTests)} where {folder} stands");
        return layer >= 0 ? layer : LayerOf(project, parent);
    }

    /// <returns>The arrow between the two folders at which the paths part; null when one folder contains the other.</returns>
    private static Arrow? BetweenSiblings(Arrow arrow)
    {
        var from = arrow.From.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var to = arrow.To.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var shared = from.AsSpan().CommonPrefixLength(to);
        return shared == from.Length || shared == to.Length
            ? null
            : arrow with { From = string.Join('/', from[..(shared + 1)]), To = string.Join('/', to[..(shared + 1)]) };
    }

    // Types of a namespace begin and end at the start of a line. A record without a body ends at its semicolon.
    [GeneratedRegex(@"^([a-z]+ )*(class|struct|interface|record) (?<name>[A-Z]\w*)[^;]*?^\{$.*?^\}", RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex TypeWithBody();
}
