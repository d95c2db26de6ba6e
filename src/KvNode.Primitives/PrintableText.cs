using System.Globalization;
using System.Text;

namespace KvNode;

/// <summary>A message may contain bytes of a client or of a file. They must not be able to forge a line or drive a terminal.</summary>
public static class PrintableText
{
    public static string Of(string message) => Append(new StringBuilder(message.Length), message).ToString();

    /// <summary>For a message that has several lines of its own. Its maker passes each foreign part through <see cref="Of"/>.</summary>
    public static string OfLines(string message) => string.Join('\n', message.Split('\n').Select(Of));

    public static StringBuilder Append(StringBuilder text, string message)
    {
        foreach (var letter in message)
        {
            if (char.IsControl(letter))
            {
                _ = text.Append(CultureInfo.InvariantCulture, $"\\x{(int)letter:x2}");
            }
            else if (letter is (>= '\u2028' and <= '\u202e') or (>= '\u2066' and <= '\u2069'))
            {
                // Unicode has line separators of its own, and marks that reverse the text behind them.
                _ = text.Append(CultureInfo.InvariantCulture, $"\\u{(int)letter:x4}");
            }
            else
            {
                _ = text.Append(letter);
            }
        }

        return text;
    }
}
