using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>A sentence in a page or in a comment of the program begins with its actor, so that everybody understands it at the
/// first reading. The manual uses the words that its readers search for.</summary>
public sealed partial class LanguageTests
{
    private static readonly (string Pattern, string Instead)[] RetiredWords =
    [
        ("end(s|ed)? with (exit )?code", "exits with code"),
        ("processors?", "CPU"),
        ("control groups?", "cgroup"),
        ("system-call filter", "seccomp filter"),
        ("in clear", "in plaintext"),
        ("for ever", "forever"),
        ("(its|their) relatives", "related commands"),
        ("lies? on (the )?disk", "is stored on disk"),
        ("(meets?|met) damage", "finds damage"),
    ];

    [Fact]
    public void SentencesBeginWithTheirActor()
    {
        var documents = SourceTree.Under([], ".md").ToArray();
        Assert.All(documents, static file => Assert.NotEmpty(SentencesOf(SourceTree.Read(file))));
        SourceTree.ExpectNone(documents.SelectMany(static file => Riddles(file, SourceTree.Read(file))));
    }

    [Fact]
    public void SentencesOfCommentsBeginWithTheirActor()
    {
        var files = SourceTree.Under(["src"], ".cs").ToArray();
        Assert.True(files.Count(static file => SentencesOf(CommentsOf(SourceTree.Read(file))).Count > 0) > files.Length / 2);
        SourceTree.ExpectNone(files.SelectMany(static file => Riddles(file, CommentsOf(SourceTree.Read(file)))));
    }

    [Theory]
    [InlineData("Whoever waits is told.")]
    [InlineData("All is well. What is missing\nis the end.")]
    [InlineData("A list:\n\n- Who asks is answered.\n")]
    [InlineData("1. Those that wait go on.")]
    [InlineData("| flag | Whatever it means |")]
    [InlineData("It stops (see `a.b`). **Nor** does it start.")]
    public void RiddlesAreFound(string markdown) => Assert.Contains(SentencesOf(markdown), IsRiddle);

    [Theory]
    [InlineData("# What it is\n\nA server.")]
    [InlineData("What does it cost? Nothing.")]
    [InlineData("The leader knows\nWho is there.")]
    [InlineData("```sh\nWho am I\n```\n\nA command.")]
    [InlineData("<!-- What a test reads. -->\nA comment.")]
    [InlineData("Whole files are read.")]
    public void PlainSentencesPass(string markdown) => Assert.DoesNotContain(SentencesOf(markdown), IsRiddle);

    [Theory]
    [InlineData("/// <summary>What a row holds.</summary>")]
    [InlineData("    // It waits. Whoever\n    // comes later waits, too.")]
    [InlineData("/// <param name=\"at\">Where it begins.</param>")]
    [InlineData("/// It ends.\n/// <code>\n/// a b\n/// </code>\n/// Which one decides the caller.")]
    public void RiddlesInCommentsAreFound(string code) => Assert.Contains(SentencesOf(CommentsOf(code)), IsRiddle);

    [Theory]
    [InlineData("var text = \"What is it\"; // Those are words.")]
    [InlineData("/// <summary>The leader knows\n/// <see cref=\"What\"/> to do.</summary>")]
    [InlineData("/// <code>\n/// What = 1\n/// </code>")]
    public void PlainCommentsPass(string code) => Assert.DoesNotContain(SentencesOf(CommentsOf(code)), IsRiddle);

    [Fact]
    public void ManualUsesTheWordsOfTheField() =>
        SourceTree.ExpectNone(SourceTree.Under(["docs"], ".md").Concat(["README.md", "CHANGELOG.md", "SECURITY.md"])
            .SelectMany(static file => Rewordings(SourceTree.Read(file)).Select(advice => $"{file}: {advice}")));

    [Theory]
    [InlineData("The node ends with\nexit code 65.", true)]
    [InlineData("| Processor time | 3 |", true)]
    [InlineData("A password ends with a space.", false)]
    [InlineData("It logs `in clear`, as [this page](a.md#processors) says.", false)]
    public void RetiredWordsAreFoundInProseOnly(string markdown, bool isFound) => Assert.Equal(isFound, Rewordings(markdown).Any());

    private static IEnumerable<string> Rewordings(string markdown) =>
        from sentence in SentencesOf(markdown)
        let prose = CodeOrLinkTarget().Replace(sentence, "")
        from word in RetiredWords
        where Regex.IsMatch(prose, $@"\b({word.Pattern})\b", RegexOptions.IgnoreCase | RegexOptions.ExplicitCapture, Regex.InfiniteMatchTimeout)
        select $"write '{word.Instead}' in: {sentence}";

    private static IEnumerable<string> Riddles(string file, string prose) =>
        SentencesOf(prose).Where(IsRiddle).Select(sentence => $"{file}: {sentence}");

    private static bool IsRiddle(string sentence) => Riddle().IsMatch(sentence) && !sentence.EndsWith('?');

    /// <summary>The sentences of paragraphs, list items and cells of tables; not those of headings, code and comments.</summary>
    private static List<string> SentencesOf(string markdown)
    {
        var text = NotProse().Replace(markdown, "\n\n");
        return
        [
            .. BlockStart().Split(text)
                .SelectMany(static block => SentenceEnd().Split(block.ReplaceLineEndings(" ")))
                .Select(static sentence => sentence.Trim())
                .Where(static sentence => sentence.Length > 0),
        ];
    }

    /// <summary>The comments that have lines of their own, as paragraphs without the marks of C# and XML.</summary>
    private static string CommentsOf(string code) =>
        string.Join("\n\n", CommentBlock().Matches(code)
            .Select(static block => XmlBlock().Replace(CommentMark().Replace(block.Value, ""), "\n\n")));

    [GeneratedRegex(
        @"^[*_""'(\[]*(Who|Whom|Whose|Whoever|What|Whatever|Which|Whichever|Where|Wherever|Nor|Those)\b", RegexOptions.ExplicitCapture)]
    private static partial Regex Riddle();

    [GeneratedRegex(@"`[^`]*`|\]\([^)]*\)")]
    private static partial Regex CodeOrLinkTarget();

    [GeneratedRegex(@"<!--.*?-->|^```.*?^```$|^\#[^\n]*$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex NotProse();

    [GeneratedRegex(@"\n\s*\n|^[ ]*(?:[-*]|[0-9]+\.)[ ]|(?<!\\)\|", RegexOptions.Multiline)]
    private static partial Regex BlockStart();

    [GeneratedRegex(@"(^[ \t]*//[^\n]*(\n|\z))+", RegexOptions.Multiline | RegexOptions.ExplicitCapture)]
    private static partial Regex CommentBlock();

    [GeneratedRegex(@"^[ \t]*///?[ ]?", RegexOptions.Multiline)]
    private static partial Regex CommentMark();

    // <see> and <c> stand within a sentence, all others begin or end one.
    [GeneratedRegex(@"<code>.*?</code>|</?(?!see\b|c>|paramref\b|typeparamref\b)[a-z]+\b[^>]*>", RegexOptions.Singleline)]
    private static partial Regex XmlBlock();

    [GeneratedRegex(@"(?<=[.!?][*_""')\]]*)\s+")]
    private static partial Regex SentenceEnd();
}
