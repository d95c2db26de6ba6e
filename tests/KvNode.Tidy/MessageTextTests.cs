using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>No code decides by the words of a message, because a better wording would then change the behavior unnoticed, and a client can put any words
/// into an error. The writer of an error passes its kind. Where only bytes arrive, the reader asks for the error's code, which is its first word, or
/// compares the whole text with the writer's own constant.</summary>
public sealed partial class MessageTextTests
{
    private const string Foreign = "it reads errors of a Redis or of any release of KvNode, whose code ERR says nothing";
    private const string OnTheWire = "nodes of release 1.6.0 send no other sign, and a new field or code would break their readers";
    private const string NoMessage = "the text is data, and no message";

    // A literal with two words in a row, one of them in lower case.
    private const string Sentence = @"\$?""[^""\n]*(?:[A-Za-z'] [a-z']|[a-z] [A-Za-z{])[^""\n]*""";
    private const string Search = @"\.(?:Contains|(?:Last)?IndexOf|StartsWith|EndsWith|Replace|Split|IsMatch)\(";

    private static readonly Dictionary<string, string> Exceptions = new(StringComparer.Ordinal)
    {
        ["DraftValue"] = Foreign,
        ["MirrorHttpClient"] = Foreign,
        ["Passwords"] = Foreign,
        ["PsyncConnection"] = Foreign,
        ["PutBackTarget"] = Foreign,
        ["RespClient"] = Foreign,
        ["ScannedServer"] = Foreign,
        ["ServerException"] = Foreign,
        ["SyncBatch"] = Foreign,
        ["TargetError"] = Foreign,
        ["NodeCalls"] = OnTheWire,
        ["PlannedMove"] = OnTheWire,
        ["ShardChannel"] = OnTheWire,
        ["ShardStatus"] = OnTheWire,
        ["MissingFamilies"] = NoMessage,
        ["OpenFiles"] = NoMessage,
        ["Suggestions"] = "it only avoids naming a word twice in one message",
    };

    [Fact]
    public void NoCodeDecidesByTheWordsOfAMessage()
    {
        var found = Decisions(SourceTree.Under(["src"], ".cs").Select(static file => (Path.GetFileNameWithoutExtension(file), SourceTree.Read(file))));
        SourceTree.ExpectNone(found.Where(static one => !Exceptions.ContainsKey(one.File)).Select(static one => $"{one.File}: {one.Line}"));
        SourceTree.ExpectNone(Exceptions.Keys.Except(found.Select(static one => one.File), StringComparer.Ordinal).Select(static file => $"{file} needs no exception"));
    }

    [Theory]
    [InlineData(true, """text.IndexOf("' needs more than "u8) >= 0""")]
    [InlineData(true, """reply.EndsWith(" Hash slot not served\r\n"u8)""")]
    [InlineData(true, """reply.StartsWith("-ERR unknown command"u8)""")]
    [InlineData(true, """last == "NOPERM No permissions" ? 1 : 0""")]
    [InlineData(true, """text is "it is silent" or null""")]
    [InlineData(true, """text.SequenceEqual("ERR syntax error"u8)""")]
    [InlineData(true, """    "it is silent" => 1,""")]
    [InlineData(true, """e.Message.Contains("denied", StringComparison.Ordinal)""")]
    [InlineData(true, "message.Contains(Marshal.GetPInvokeErrorMessage(error))")]
    [InlineData(true, "text.EndsWith(Writer.Late, StringComparison.Ordinal)")]
    [InlineData(true, "reply.IndexOf(Encoding.ASCII.GetBytes(Writer.Late)) >= 0")]
    [InlineData(true, "Array.Exists(Writer.Causes, cause => text.StartsWith(cause))")]
    [InlineData(true, "const string Own = \"it is late\";\ntext.Contains(Own)")]
    [InlineData(true, "text.Contains(\n    \"it is late\", StringComparison.Ordinal)")]
    [InlineData(false, """reply.StartsWith("-NOPERM "u8) ? "it is refused" : "it has run" """)]
    [InlineData(false, "reply.StartsWith(Writer.Code)")]
    [InlineData(false, "text == Writer.Late")]
    [InlineData(false, """name.Contains("a") || name == "b" ? "c" : "d" """)]
    [InlineData(false, "problem.Contains(' ')")]
    [InlineData(false, """// text.Contains("it is late")""")]
    public void TheRuleFindsEachFormOfSuchADecision(bool isFault, string code)
    {
        const string Writer = """
            public const string Late = "it is late";
            public static ReadOnlySpan<byte> Code => "-LATE "u8;
            public static readonly string[] Causes =
                ["LATE", "ERR it is late"];
            """;
        Assert.Equal(isFault, Decisions([("Writer", Writer), ("Reader", code)]).Count > 0);
    }

    private static List<(string File, string Line)> Decisions(IEnumerable<(string File, string Text)> sources)
    {
        var files = sources.Select(static source => (source.File, Code: CommentOrBreakInCall.Replace(source.Text, ""))).ToList();
        var sentences = files.SelectMany(static file => NamedSentence.Matches(file.Code).Select(match => $"{file.File}.{match.Groups["name"]}")).ToHashSet(StringComparer.Ordinal);
        return [.. files.SelectMany(file => file.Code.Split('\n').Where(line => Decides(file.File, line)).Select(line => (file.File, line.Trim())))];

        bool Decides(string file, string line) => DecisionByLiteral.IsMatch(line) || SearchInMessage.IsMatch(line)
            || SearchForName.Matches(line).Select(static match => match.Groups["name"].Value).Any(name => sentences.Contains(name) || sentences.Contains($"{file}.{name}"));
    }

    [GeneratedRegex(@"^ *//.*|(?<=\()\n *", RegexOptions.Multiline)]
    private static partial Regex CommentOrBreakInCall { get; }

    /// <summary>A constant, a property or a list that holds a sentence.</summary>
    [GeneratedRegex(@"(?:string|<byte>|\[\]) (?<name>[A-Z]\w*) (?:\{ get; \} )?=>?\s+(?:\[(?:""[^""\n]*"",\s*)*)?" + Sentence)]
    private static partial Regex NamedSentence { get; }

    [GeneratedRegex($@"(?:{Search}|Equals?\(|[=!]= |\b(?:is|not|or|case) (?<=^[^""]*(?:""[^""]*""[^""]*)*)){Sentence}|^ *{Sentence} =>")]
    private static partial Regex DecisionByLiteral { get; }

    /// <summary>Any search within a text that is named like a message, except for one character.</summary>
    [GeneratedRegex(@"(?:[mM]essage|[pP]roblem|[rR]eason|[rR]efusal|(?:denial|error|reply)\.ToString\(\))[?!]?\.(?:Contains|(?:Last)?IndexOf|EndsWith)\((?!'|\(byte\))")]
    private static partial Regex SearchInMessage { get; }

    /// <summary>The name is the argument of a search, or the list whose items are.</summary>
    [GeneratedRegex($@"{Search}(?:Encoding\.\w+\.GetBytes\()?(?<name>[A-Z][\w.]*)|(?<name>\b[A-Z][\w.]*?)(?:, |\.Any\()\w+ => [\w.]+{Search}")]
    private static partial Regex SearchForName { get; }
}
