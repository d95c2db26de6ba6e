using System.Text.RegularExpressions;
using KvNode.Raft;
using KvNode.Scripts;
using KvNode.Storage;
using Xunit;

namespace KvNode.Tidy;

/// <summary>Who may know whom: between the assemblies, and inside each between the folders. Arrows point one way only.</summary>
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
            [""] = ["Native"],
            ["Native"] = [],
            ["Sockets"] = ["", "Native"],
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
            ["Keyspace/Check"] = ["", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Values"],
            ["Keyspace/Compaction"] = ["Lmdb", "Keyspace", "Keyspace/Disk"],
            ["Keyspace/Store"] =
            [
                "", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Buffer", "Keyspace/Layers", "Keyspace/Values", "Keyspace/Check",
                "Keyspace/Compaction",
            ],
            ["Snapshots"] = ["", "Lmdb", "Keyspace", "Keyspace/Disk", "Keyspace/Values", "Keyspace/Store"],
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
        ["src/KvNode.Server"] = new(StringComparer.Ordinal)
        {
            ["Resp"] = [""],
            ["Rdb"] = ["", "Resp"],
            ["Messages"] = ["", "Resp"],
            ["Commands"] = ["", "Resp", "Rdb", "Messages"],
            ["Replication"] = ["", "Resp", "Messages", "Commands"],
            ["Sources"] = ["", "Resp", "Rdb", "Commands", "Replication"],
            ["Sync"] = ["", "Resp", "Rdb", "Commands", "Sources"],
            ["Mirrors"] = ["", "Resp", "Commands", "Replication"],
            ["Upgrade"] = ["", "Replication"],
            ["Sessions"] = ["", "Resp", "Messages", "Commands", "Replication"],
            ["Http"] = ["", "Resp", "Messages", "Commands", "Replication", "Sessions", "Sync"],
            ["Hosting"] = ["", "Resp", "Rdb", "Messages", "Commands", "Replication", "Sources", "Sync", "Mirrors", "Sessions", "Http", "Upgrade"],

            // Limits and Log know nobody; Program knows Hosting.
            [""] = ["Hosting"],
        },
    };

    /// <summary>The packages that the parts below the server may use.</summary>
    private static readonly string[] Packages = ["K4os.Compression.LZ4", "K4os.Compression.LZ4.Streams", "System.IO.Hashing"];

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
    public void ServerReferencesBothAndOnlyTheFrameworkBeside()
    {
        var names = typeof(KvNode.Server.Limits).Assembly.GetReferencedAssemblies().Select(static name => name.Name!).ToArray();
        Assert.Contains("KvNode.Raft", names);
        Assert.All(names, static name => Assert.Matches(OfTheFramework(), name));
    }

    [Theory]
    [InlineData("src/KvNode.Primitives")]
    [InlineData("src/KvNode.Raft")]
    [InlineData("src/KvNode.Storage")]
    [InlineData("src/KvNode.Scripts")]
    [InlineData("src/KvNode.Server")]
    public void FoldersUseOnlyThoseBelowThem(string project)
    {
        var files = SourceTree.Under([project], ".cs").ToDictionary(
            static file => file, static file => NotCode().Replace(SourceTree.Read(file), " "), StringComparer.Ordinal);
        var homes = HomesOfTypes(project, files);
        var wrong = new List<string>();
        foreach (var (file, code) in files)
        {
            var folder = FolderOf(project, file);
            Assert.True(Allowed[project].ContainsKey(folder), $"{file}: say in {nameof(ArrowTests)} where {folder} stands");
            foreach (var word in Word().Matches(code).Select(static match => match.Value).Distinct(StringComparer.Ordinal))
            {
                if (homes.TryGetValue(word, out var home) && home != folder && !Allowed[project][folder].Contains(home))
                {
                    wrong.Add($"{file} uses {word} of {(home.Length == 0 ? "the root" : home)}");
                }
            }
        }

        SourceTree.ExpectNone(wrong);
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

    /// <summary>
    /// Each type's folder. A name that two folders declare, or that is a member's name too, says nothing and is left out.
    /// </summary>
    private static Dictionary<string, string> HomesOfTypes(string project, Dictionary<string, string> files)
    {
        var homes = new Dictionary<string, string>(StringComparer.Ordinal);
        var ambiguous = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (file, code) in files)
        {
            foreach (Match match in TypeDeclaration().Matches(code))
            {
                var name = match.Groups["name"].Value;
                if (homes.TryGetValue(name, out var home) && home != FolderOf(project, file))
                {
                    _ = ambiguous.Add(name);
                }

                homes[name] = FolderOf(project, file);
            }

            ambiguous.UnionWith(MemberDeclaration().Matches(code).Select(static match => match.Groups["name"].Value));
        }

        // Every exception has one too.
        _ = ambiguous.Add("Message");
        foreach (var name in ambiguous)
        {
            _ = homes.Remove(name);
        }

        Assert.NotEmpty(homes);
        return homes;
    }

    private static string FolderOf(string project, string file)
    {
        var folder = Path.GetDirectoryName(file[(project.Length + 1)..])!;
        while (folder.Contains('/', StringComparison.Ordinal) && !Allowed[project].ContainsKey(folder))
        {
            folder = Path.GetDirectoryName(folder)!;
        }

        return folder;
    }

    // Comments and literals name things they do not use. Rough on purpose: a raw literal ends at its next quote.
    [GeneratedRegex("""//[^\n]*|/\*.*?\*/|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])'""", RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex NotCode();

    // Types of a namespace stand at the start of a line; nested ones have no folder of their own.
    [GeneratedRegex(
        @"^([a-z]+\s+)*((class|struct|interface|enum|record)\s+|delegate\s+[\w<>\[\]?.]+\s+)(?<name>[A-Z]\w*)",
        RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex TypeDeclaration();

    // A property or a method: a type, then the name. Constructors and creations have a word of the language before it.
    [GeneratedRegex(
        @"(?<![\w.])(?!(public|private|internal|protected|static|new|return|throw|await|is|as|in|case|class|struct|record|enum|interface)\b)" +
        @"[\w<>\[\]?.,]+\s+(?<name>[A-Z]\w*)\s*(\{\s*(get|init|set)\b|=>|\()",
        RegexOptions.ExplicitCapture)]
    private static partial Regex MemberDeclaration();

    [GeneratedRegex(@"\b[A-Z]\w*\b")]
    private static partial Regex Word();

    [GeneratedRegex(@"^(System|Microsoft\.(AspNetCore|Extensions|Win32))(\.|$)|^KvNode\.(Primitives|Raft|Storage|Scripts)$|^netstandard$", RegexOptions.ExplicitCapture)]
    private static partial Regex OfTheFramework();
}
