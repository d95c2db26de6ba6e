using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>A read that ends early is the business of <c>ReadAttempt</c>. A catch elsewhere would have to know all five exceptions.</summary>
public sealed partial class ReadAttemptTests
{
    private static readonly string[] Catchers =
    [
        "ReadAttempt.cs",

        // These repeat a read themselves: in another queue, or before its first piece has left.
        "SlowRead.cs",
        "ChunkedRead.cs",

        // The reply of a local command, and that of an EXEC with local commands, is no read's.
        "Dispatcher.cs",
        "Transaction.cs",
    ];

    [Fact]
    public void FewFilesOfSessionsCatchTheEndOfARead() => Assert.Equal(
        Catchers.Order(StringComparer.Ordinal),
        SourceTree.Under(["src/KvNode.Server/Sessions"], ".cs").Where(static file => Catch().IsMatch(SourceTree.Read(file)))
            .Select(static file => Path.GetFileName(file)).Order(StringComparer.Ordinal));

    [GeneratedRegex(@"catch \(.*(?:ColdPage|LongWalk|ReplyTooLarge|ReadInterrupted|ReadNotReady)Exception")]
    private static partial Regex Catch();
}
