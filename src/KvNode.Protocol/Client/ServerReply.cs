using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Client;

/// <summary>A reply of a server.</summary>
/// <param name="Type">The first letter of its form in RESP2.</param>
/// <param name="Text">Of a string, a number or an error; null for none.</param>
internal sealed record ServerReply(char Type, byte[]? Text, ServerReply[] Items)
{
    // No reply that is asked for is nested more deeply. The limit protects the stack.
    private const int DepthMax = 16;

    public bool IsError => Type == '-';

    public bool IsNull => Text is null && Items.Length == 0 && Type == '$';

    /// <summary>The server has no such command, or the user has no right to it. A redirection is no such error.</summary>
    public bool IsUnavailable => IsError && (Text.AsSpan().StartsWith("ERR"u8) || IsForbidden);

    /// <summary>The user has no right to the command, or to its key or database.</summary>
    public bool IsForbidden => IsError && Text.AsSpan().StartsWith("NOPERM"u8);

    /// <param name="reply">One whole reply that a <see cref="ReplyScanner"/> has checked.</param>
    /// <exception cref="ReplyFormatException">It is nested too deeply.</exception>
    public static ServerReply Parse(ReadOnlySpan<byte> reply)
    {
        var reader = new ReplyReader(reply);
        return Read(ref reader, DepthMax);
    }

    /// <summary>A field of the reply to INFO; null: there is none.</summary>
    public string? Field(string name) =>
        ToString().Split('\n').FirstOrDefault(line => line.StartsWith(name + ":", StringComparison.Ordinal))?[(name.Length + 1)..].TrimEnd('\r');

    /// <summary>The value behind a name, in an array that has names and values by turns; null: there is none.</summary>
    public string? ValueOf(string name) => Items.Chunk(2).FirstOrDefault(pair => pair[0].ToString() == name)?[^1].ToString();

    /// <summary>The strings and numbers, in order, without the arrays around them.</summary>
    public IEnumerable<string> Texts() => Type == '*' ? Items.SelectMany(static item => item.Texts()) : [ToString()];

    /// <summary>An error is text for people. Any other reply has one character for each byte, because it may be a key.</summary>
    public override string ToString()
    {
        var bytes = Encoding.Latin1.GetString(Text ?? []);
        return IsError ? ByteText.Decode(bytes) : bytes;
    }

    private static ServerReply Read(ref ReplyReader reader, int depthLeft)
    {
        var kind = (char)reader.Read(out var text, out var count);
        if (kind == '%')
        {
            (kind, count) = ('*', 2 * count);
        }

        if (kind != '*')
        {
            return new ServerReply(kind, count < 0 ? null : text.ToArray(), []);
        }

        var items = depthLeft > 0 ? new ServerReply[Math.Max(count, 0)] : throw new ReplyFormatException($"*{count}");
        for (var i = 0; i < items.Length; i++)
        {
            items[i] = Read(ref reader, depthLeft - 1);
        }

        return new ServerReply(kind, Text: null, items);
    }
}
