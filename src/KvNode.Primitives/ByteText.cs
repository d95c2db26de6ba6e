using System.Text;
using System.Text.Unicode;

namespace KvNode;

/// <summary>Converts between text for people and strings that have one Latin-1 character for each byte.</summary>
/// <remarks>The cluster's settings, the names of users and the replies of other servers may be any bytes, so the code keeps them in such strings.
/// There the "ö" of a client is two characters. A message that takes them as they are would show "Ã¶".</remarks>
public static class ByteText
{
    /// <summary>One character for each byte of the text's UTF-8.</summary>
    public static string Encode(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    /// <summary>The text that these bytes mean. Bytes that are not UTF-8 stay as they are.</summary>
    public static string Decode(string bytes) =>
        Encoding.Latin1.GetBytes(bytes) is var raw && !Ascii.IsValid(raw) && Utf8.IsValid(raw) ? Encoding.UTF8.GetString(raw) : bytes;
}
