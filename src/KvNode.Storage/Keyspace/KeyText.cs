using System.Text;

namespace KvNode.Storage;

/// <summary>Keys in messages.</summary>
public static class KeyText
{
    private const int ShownBytesMax = 32;

    /// <summary>A key as a person can read it.</summary>
    public static string Show(ReadOnlySpan<byte> key) => key.Length > ShownBytesMax ? $"{ShowWhole(key[..ShownBytesMax])}... ({key.Length} bytes)" : ShowWhole(key);

    /// <summary>The same at any length, in the quoting of <c>redis-cli</c>.</summary>
    public static string ShowWhole(ReadOnlySpan<byte> key)
    {
        var text = new StringBuilder("\"");
        foreach (var b in key)
        {
            _ = b is >= 0x20 and < 0x7f and not (byte)'"' and not (byte)'\\' ? text.Append((char)b) : text.Append($"\\x{b:x2}");
        }

        return text.Append('"').ToString();
    }
}
