using System.Text.RegularExpressions;

namespace KvNode.Tidy;

/// <summary>A file of one folder uses something of another one. Folders are paths in their project, and "" is its root.</summary>
internal sealed record Arrow(string File, string From, string To, string Name)
{
    public override string ToString() => $"{File} uses {Name} of {(To.Length == 0 ? "the root" : To)}";
}

/// <summary>Finds the arrows between the folders of a project, by the names of types and by <c>using</c> lines.</summary>
internal static partial class FolderArrows
{
    /// <summary>The project's files, without comments and literals.</summary>
    public static Dictionary<string, string> CodeOf(string project) => SourceTree.Under([project], ".cs").ToDictionary(
        static file => file, static file => NotCode().Replace(SourceTree.Read(file), " "), StringComparer.Ordinal);

    public static string FolderOf(string project, string file) => Path.GetDirectoryName(file[(project.Length + 1)..])!;

    public static IEnumerable<Arrow> Of(string project)
    {
        var files = CodeOf(project);
        var homes = HomesOfTypes(project, files);
        return (from pair in files
                from word in Word().Matches(UsingOrNamespace().Replace(pair.Value, " "))
                let name = word.Groups["name"].Value
                where homes.ContainsKey(name) && (word.Groups["owner"] is not { Success: true } owner || homes[name].Split('/').Contains(owner.Value))
                select new Arrow(pair.Key, FolderOf(project, pair.Key), homes[name], name)).Distinct();
    }

    /// <summary>For a project whose namespaces are folders. These arrows show extension members too.</summary>
    public static IEnumerable<Arrow> OfUsings(string project) => CodeOf(project).SelectMany(pair =>
        Regex.Matches(pair.Value, $@"^using {Regex.Escape(Path.GetFileName(project))}\.(?<folder>[\w.]+);", RegexOptions.Multiline)
            .Select(match => new Arrow(pair.Key, FolderOf(project, pair.Key), match.Groups["folder"].Value.Replace('.', '/'), "the namespace")));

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

        return homes;
    }

    [GeneratedRegex(@"^(using|namespace) [\w.]+;", RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex UsingOrNamespace();

    // Comments and literals name things they do not use. Rough on purpose: a raw literal ends at its next quote.
    [GeneratedRegex("""//[^\n]*|/\*.*?\*/|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])'""", RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex NotCode();

    // Types of a namespace stand at the start of a line; nested ones have no folder of their own.
    [GeneratedRegex(
        @"^([a-z]+\s+)*((class|struct|interface|enum|record)\s+|delegate\s+[\w<>\[\]?.]+\s+)(?<name>[A-Z]\w*)",
        RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex TypeDeclaration();

    // A value of an enum, a nested type, or a record's parameter. Or a property or a method: a type, then the name.
    // Constructors and creations have a word of the language before it.
    [GeneratedRegex(
        @"(?<=\n    )(?<name>[A-Z]\w*)( = \w+)?,\n|\n +([a-z]+ )+(record|class|struct|enum) (?<name>[A-Z]\w*)|\b[A-Z]\w* (?<name>[A-Z]\w*)[,)]|" +
        @"(?<![\w.])(?!(public|private|internal|protected|static|new|return|throw|await|is|as|in|case|class|struct|record|enum|interface)\b)" +
        @"[\w<>\[\]?.,]+\s+(?<name>[A-Z]\w*)\s*(\{\s*(get|init|set)\b|=>|\()",
        RegexOptions.ExplicitCapture)]
    private static partial Regex MemberDeclaration();

    // Behind a dot stands a member, unless the word before the dot is the type's folder.
    [GeneratedRegex(@"(?<=(?<owner>\b\w*)\.|[^\w.]|\.\.)(?<name>[A-Z]\w*)", RegexOptions.ExplicitCapture)]
    private static partial Regex Word();
}
