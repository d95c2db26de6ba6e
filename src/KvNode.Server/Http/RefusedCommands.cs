using System.Collections.Frozen;
using System.Text;

namespace KvNode.Server.Http;

/// <summary>
/// Commands that change the connection. They have no place in HTTP: the next request may be somebody else's, behind the same proxy.
/// </summary>
internal static class RefusedCommands
{
    private const int WordCharsMax = 16;

    private static readonly FrozenSet<string> Words = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase,
        "MULTI", "EXEC", "WATCH", "UNWATCH", "DISCARD", "SELECT", "AUTH", "HELLO", "RESET", "QUIT", "MONITOR", "SYNC", "PSYNC", "READONLY",
        "READWRITE", "REPLCONF", "RAFTBACKUP", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "POST", "HOST:");

    /// <param name="word">The command.</param>
    /// <param name="first">Its first argument. CLIENT REPLY would leave the next request without an answer.</param>
    public static bool Contains(ReadOnlySpan<byte> word, ReadOnlySpan<byte> first)
    {
        if (Ascii.EqualsIgnoreCase(word, "CLIENT"u8) && Ascii.EqualsIgnoreCase(first, "REPLY"u8))
        {
            return true;
        }

        if (word.Length > WordCharsMax)
        {
            return false;
        }

        Span<char> text = stackalloc char[WordCharsMax];
        return Words.GetAlternateLookup<ReadOnlySpan<char>>().Contains(text[..Encoding.Latin1.GetChars(word, text)]);
    }
}
