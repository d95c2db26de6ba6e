using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Search;

/// <summary>The error reply of a search command. The parsers and the evaluation are recursive, so it is thrown. Nothing has been changed by then.</summary>
/// <param name="message">With one character for each byte, as all strings of search have.</param>
internal sealed class SearchException(string message) : Exception(message)
{
    public const string BeingBuilt = "TRYAGAIN the index is being built";

    private const int ShownBytesMax = 100;

    /// <summary>The index is not ready, so the command may succeed after a wait.</summary>
    public bool IsBeingBuilt { get; private init; }

    public static SearchException NotReady() => new(BeingBuilt) { IsBeingBuilt = true };

    public static SearchException Lacks(string what) => new($"ERR KvNode's search lacks {Show(what)}");

    public static string Show(string word) => word.Length > ShownBytesMax ? $"{word[..ShownBytesMax]}..." : word;

    public void WriteTo(RespWriter reply) => reply.Error(Message.Replace('\r', ' ').Replace('\n', ' ').ToBytes());
}

/// <summary>Converts between bytes and strings with one character for each byte.</summary>
internal static class ByteStrings
{
    public static byte[] ToBytes(this string text) => Encoding.Latin1.GetBytes(text);

    public static string ToText(this ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    public static void Bulk(this RespWriter reply, string text) => reply.Bulk(text.ToBytes());
}
