using System.Text.RegularExpressions;
using KvNode.Raft;
using KvNode.Scripts;
using KvNode.Storage;
using Xunit;

namespace KvNode.Tidy;

/// <summary>Who may know whom: between the assemblies, and inside each between the folders. Arrows point one way only.</summary>
/// <remarks><see cref="LayoutTests"/> has the folders of the projects that are the program.</remarks>
public sealed partial class ArrowTests
{
    /// <summary>
    /// For each project its folders, and for each folder those it may use beside itself. "" is the project's own root
    /// folder. A folder that is not here is an error: say where it stands. One inside another counts as a part of that one
    /// unless it is here.
    /// </summary>
    private static readonly Dictionary<string, Dictionary<string, string[]>> Allowed = new(StringComparer.Ordinal)
    {
        ["src/KvNode.Primitives"] = new(StringComparer.Ordinal)
        {
            [""] = ["Scopes", "Native"],
            ["Scopes"] = [],
            ["Native"] = ["Scopes"],
            ["Sockets"] = ["", "Scopes", "Native"],
        },
        ["src/KvNode.Raft"] = new(StringComparer.Ordinal)
        {
            [""] = [],
            ["Core"] = [""],
            ["Wal/Format"] = [""],
            ["Wal/Disk"] = ["", "Wal/Format"],
            ["Wal/Reading"] = ["", "Core", "Wal/Format", "Wal/Disk"],
            ["Wal/Recovery"] = ["", "Wal/Format", "Wal/Disk", "Wal/Reading"],
            ["Wal"] = ["", "Core", "Wal/Format", "Wal/Disk", "Wal/Reading", "Wal/Recovery"],
            ["Snapshots"] = [""],
            ["Identity"] = ["", "Wal/Format", "Wal/Disk", "Wal/Recovery"],
            ["Transport/Frames"] = ["", "Core"],
            ["Transport"] = ["", "Core", "Transport/Frames"],
            ["Transport/Connections"] = ["", "Core", "Transport", "Transport/Frames"],
            ["Transport/Exchanges"] = ["", "Transport", "Transport/Frames", "Transport/Connections"],
            ["Transport/Links"] = ["", "Core", "Transport", "Transport/Frames", "Transport/Connections", "Transport/Exchanges"],
            ["Engine"] =
            [
                "", "Core", "Snapshots", "Identity", "Wal", "Wal/Format", "Wal/Disk", "Wal/Recovery",
                "Transport", "Transport/Frames", "Transport/Connections", "Transport/Links",
            ],
        },
        ["src/KvNode.Storage"] = new(StringComparer.Ordinal)
        {
            [""] = [],
            ["Lmdb"] = ["", "Keyspace"],
            ["Keyspace"] = [],
            ["Keyspace/Disk"] = ["", "Lmdb", "Keyspace"],
            ["Keyspace/Buffer"] = ["Keyspace", "Keyspace/Disk"],
            ["Keyspace/Layers"] = ["Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Buffer"],
            ["Keyspace/Values"] = ["Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Buffer", "Keyspace/Layers"],
            ["Keyspace/Check"] = ["", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Layers", "Keyspace/Values"],
            ["Keyspace/Compaction"] = ["Lmdb", "Keyspace", "Keyspace/Disk"],
            ["Keyspace/Store"] =
            [
                "", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Buffer", "Keyspace/Layers", "Keyspace/Values", "Keyspace/Check",
                "Keyspace/Compaction",
            ],
            ["Snapshots"] = ["", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Layers", "Keyspace/Values", "Keyspace/Store"],
            ["Salvage"] = ["", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Layers", "Keyspace/Values", "Keyspace/Store", "Snapshots"],
        },
        ["src/KvNode.Scripts"] = new(StringComparer.Ordinal)
        {
            ["Values"] = [],
            ["Execution"] = ["", "Values"],
            ["Syntax"] = ["Values", "Execution"],
            ["Libraries"] = ["", "Values", "Execution", "Syntax"],

            // The types that others use.
            [""] = ["Values", "Execution", "Syntax", "Libraries"],
        },
    };

    /// <summary>The packages that the parts below the server may use.</summary>
    private static readonly string[] Packages = ["Pipelines.Sockets.Unofficial", "K4os.Compression.LZ4", "K4os.Compression.LZ4.Streams", "LightningDB", "System.IO.Hashing"];

    /// <summary>Where the base framework's own assemblies are, and no package.</summary>
    private static readonly string RuntimeDirectory = Path.GetDirectoryName(typeof(object).Assembly.Location)!;

    [Fact]
    public void PartsKnowThePrimitivesAndNeitherEachOtherNorOtherPackages()
    {
        var primitives = typeof(Invariant).Assembly;
        foreach (var assembly in new[] { primitives, typeof(IConsensusEngine).Assembly, typeof(StoreStatus).Assembly, typeof(Script).Assembly })
        {
            Assert.All(
                assembly.GetReferencedAssemblies(),
                name => Assert.True(
                    name.Name == primitives.GetName().Name || Packages.Contains(name.Name)
                        || File.Exists(Path.Combine(RuntimeDirectory, name.Name + ".dll")),
                    name.Name));
        }
    }

    [Fact]
    public void ProtocolKnowsNoStoreAndCommandsKnowNoConsensus()
    {
        Assert.Equal(["KvNode.Primitives"], BeyondSystem(typeof(Protocol.ProtocolLimits)));
        Assert.Equal(["KvNode.Primitives", "KvNode.Protocol", "KvNode.Scripts", "KvNode.Storage"], BeyondSystem(typeof(Commands.CommandLimits)));

        static IEnumerable<string> BeyondSystem(Type type) => type.Assembly.GetReferencedAssemblies().Select(static name => name.Name!)
            .Where(static name => !name.StartsWith("System.", StringComparison.Ordinal)).Order(StringComparer.Ordinal);
    }

    [Fact]
    public void ServerReferencesBothAndOnlyTheFrameworkBeside()
    {
        var names = typeof(KvNode.Server.Limits).Assembly.GetReferencedAssemblies().Select(static name => name.Name!).ToArray();
        Assert.Contains("KvNode.Raft", names);
        Assert.All(names, static name => Assert.Matches(OfTheFramework(), name));
    }

    [Fact]
    public void PictureHasEachProjectReferenceThatNoOtherImplies()
    {
        var references = (
            from file in SourceTree.Under(["src"], ".csproj")
            from match in ProjectReference().Matches(SourceTree.Read(file))
            select (Source: Path.GetFileName(file).Split('.')[1], Target: match.Groups["name"].Value)).ToList();
        var expected =
            from arrow in references
            where !UsedBy(arrow.Source).Any(other => Reaches(other, arrow.Target))
            select $"{arrow.Source} --> {arrow.Target}";
        var drawn =
            from line in SourceTree.Read("docs/architecture.md").Split('\n')
            let ends = line.Trim().Split(" --> ")
            where ends.Length == 2
            from source in ends[0].Split(" & ")
            from target in ends[1].Split(" & ")
            select $"{source} --> {target}";
        Assert.NotEmpty(references);
        Assert.Equal(expected.Order(StringComparer.Ordinal), drawn.Order(StringComparer.Ordinal));

        IEnumerable<string> UsedBy(string project) => references.Where(arrow => arrow.Source == project).Select(static arrow => arrow.Target);

        bool Reaches(string source, string target) => UsedBy(source).Any(next => next == target || Reaches(next, target));
    }

    [Theory]
    [InlineData("src/KvNode.Primitives")]
    [InlineData("src/KvNode.Raft")]
    [InlineData("src/KvNode.Storage")]
    [InlineData("src/KvNode.Scripts")]
    public void FoldersUseOnlyThoseBelowThem(string project)
    {
        var arrows = FolderArrows.Of(project).Select(arrow => arrow with { From = Named(project, arrow.From), To = Named(project, arrow.To) }).ToList();
        Assert.NotEmpty(arrows);
        Assert.All(arrows, arrow => Assert.True(Allowed[project].ContainsKey(arrow.From), $"{arrow.File}: say in {nameof(ArrowTests)} where {arrow.From} stands"));
        SourceTree.ExpectNone(arrows.Where(arrow => arrow.To != arrow.From && !Allowed[project][arrow.From].Contains(arrow.To)).Select(static arrow => $"{arrow}"));
    }

    [Fact]
    public void FolderArrowsHaveNoCircleBesideTheProgramItself()
    {
        foreach (var (project, folders) in Allowed)
        {
            foreach (var (folder, below) in folders.Where(static pair => pair.Key.Length > 0))
            {
                Assert.DoesNotContain(below, name => name.Length > 0 && folders[name].Contains(folder));
            }

            Assert.All(folders.Values.SelectMany(static below => below), name => Assert.True(folders.ContainsKey(name), project));
        }
    }

    private static string Named(string project, string folder)
    {
        while (folder.Contains('/', StringComparison.Ordinal) && !Allowed[project].ContainsKey(folder))
        {
            folder = Path.GetDirectoryName(folder)!;
        }

        return folder;
    }

    [GeneratedRegex(@"^(System|Microsoft\.(AspNetCore|Extensions|Win32))(\.|$)|^KvNode\.(Primitives|Raft|Storage|Scripts|Protocol|Commands|Search|Transfer|Shards|Archive)$|^netstandard$", RegexOptions.ExplicitCapture)]
    private static partial Regex OfTheFramework();

    [GeneratedRegex(@"<ProjectReference Include=""\.\./KvNode\.(?<name>\w+)/", RegexOptions.ExplicitCapture)]
    private static partial Regex ProjectReference();
}
