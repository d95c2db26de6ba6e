using System.Text;

namespace KvNode.Storage;

/// <summary>Keys in messages.</summary>
public static class KeyText
{
    private const int ShownBytesMax = 32;

    /// <summary>A key as a person can read it.</summary>
    public static string Show(ReadOnlySpan<byte> key) => Show(key, ShownBytesMax);

    internal static string Show(ReadOnlySpan<byte> key, int bytesMax)
    {
        var text = new StringBuilder("\"");
        foreach (var b in key[..Math.Min(key.Length, bytesMax)])
        {
            _ = b is >= 0x20 and < 0x7f and not (byte)'"' and not (byte)'\\' ? text.Append((char)b) : text.Append($"\\x{b:x2}");
        }

        return text.Append(key.Length > bytesMax ? $"\"... ({key.Length} bytes)" : "\"").ToString();
    }
}
