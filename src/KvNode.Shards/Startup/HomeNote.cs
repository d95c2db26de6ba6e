using System.Globalization;
using System.Text;
using KvNode.Raft.Identity;

namespace KvNode.Shards.Startup;

/// <summary>The file <c>home</c> in a data directory: where the node last ran as a member of the original cluster.</summary>
/// <param name="Place">The node's <c>--advertise</c> and its machine's name. Empty: the directory has never been at home.</param>
/// <remarks>PERSISTED, and ON THE WIRE in a <see cref="MemberStanding"/>. Each line is a word and its value, and a reader ignores other words:
/// <code>
/// cluster id
/// place text
/// member address   one for each member
/// copy evidence    once the cluster is found to be a copy
/// own tie          one for each tie that the original has never used
/// claimed yes      after kvnode claim
/// </code></remarks>
internal sealed record HomeNote(ulong Cluster, string Place, string[] Members)
{
    public const string FileName = DataFiles.Home;

    public string? Evidence { get; init; }

    public string[] OwnTies { get; init; } = [];

    /// <inheritdoc cref="Commands.Table.Features.ICopyCheck.IsClaimed"/>
    public bool IsClaimed { get; init; }

    public string Text
    {
        get
        {
            var text = Lines("cluster", $"{Cluster:x16}") + Lines("place", Place) + Lines("member", Members);
            if (Evidence is not null)
            {
                text += Lines("copy", Evidence);
            }

            text += Lines("own", OwnTies);
            if (IsClaimed)
            {
                text += Lines("claimed", "yes");
            }

            return text;
        }
    }

    public static string Lines(string word, params string[] values) => string.Concat(values.Select(value => $"{word} {value.ReplaceLineEndings(" ")}\n"));

    public static ILookup<string, string> WordsOf(string text) =>
        text.Split('\n').Select(static line => line.Split(' ', 2)).Where(static line => line.Length == 2)
            .ToLookup(static line => line[0], static line => line[1], StringComparer.Ordinal);

    /// <returns>Null: the lines name no cluster.</returns>
    public static HomeNote? TryParse(ILookup<string, string> words) =>
        ulong.TryParse(words["cluster"].FirstOrDefault(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var cluster)
            ? new HomeNote(cluster, words["place"].FirstOrDefault() ?? "", [.. words["member"]])
            {
                Evidence = words["copy"].FirstOrDefault(),
                OwnTies = [.. words["own"]],
                IsClaimed = words.Contains("claimed"),
            }
            : null;

    /// <returns>Null: there is none.</returns>
    /// <exception cref="InvalidDataException">It is damaged.</exception>
    public static HomeNote? TryRead(string directory)
    {
        var path = Path.Join(directory, FileName);
        return File.Exists(path) ? TryParse(WordsOf(File.ReadAllText(path))) ?? throw new InvalidDataException($"{path} is damaged. To go on, delete '{path}'") : null;
    }

    /// <summary>For a tool that has made a new cluster from the state of another one.</summary>
    /// <param name="original">0: its id is lost.</param>
    /// <param name="isInPlace">The state was in this directory, so a note that is there knows more.</param>
    public static void NoteOriginal(string directory, ulong original, bool isInPlace)
    {
        if (original != 0 && (!isInPlace || !File.Exists(Path.Join(directory, FileName))))
        {
            new HomeNote(original, Place: "", Members: []).Write(directory);
        }
    }

    /// <summary>For an operator who says that the original is gone for good. The next check still finds an original that runs.</summary>
    public static void NoteClaim(string directory)
    {
        if (TryRead(directory) is { } note)
        {
            (note with { Evidence = null, IsClaimed = true }).Write(directory);
        }
    }

    public void Write(string directory) => DurableFile.Replace(directory, FileName, Encoding.UTF8.GetBytes(Text));
}
