using System.Buffers;

namespace KvNode.Protocol.Client;

/// <summary>Keeps passwords out of messages. A text that is no address may have one too, so nothing here needs a well-formed one.</summary>
internal static class Passwords
{
    private const string Mask = "***";
    private const string SchemeEnd = "://";

    // A shorter password is a part of too many words.
    private const int QuotedLettersMin = 4;

    private static readonly SearchValues<char> NameStarts = SearchValues.Create("?&,;=/");

    // Parts of the names of flags and of a URL's options, also of mistyped ones.
    private static readonly string[] SecretNames = ["pas", "secret", "auth", "token"];

    /// <summary>The word is a URL with a login, or <c>user:password@host:port</c>. The path of a file or of a bucket is none, also with an @ in it.</summary>
    public static bool AreIn(string word)
    {
        var start = LoginAt(word);
        var login = word.AsSpan(start, Math.Max(0, word.LastIndexOf('@') + 1 - start));
        var first = login.IndexOfAny(':', '/', '@');
        return first >= 0 && (start > 0 ? login[first] != '/' : login[first] == ':' && word.LastIndexOf(':') >= login.Length);
    }

    /// <summary>One word as a message may show it: without a login, and without the value of a flag or an option that may be a password.</summary>
    public static string Hide(string word)
    {
        var (start, end) = (LoginAt(word), word.LastIndexOf('@'));
        var value = SecretValueAt(word);
        return value > 0 && value <= end ? word[..(start > 0 && start < value ? start : value)] + Mask
            : end >= start ? word[..start] + Mask + Hide(word[end..], SecretValueAt(word[end..]))
            : Hide(word, value);
    }

    /// <summary>A server's error to a login. A server that does not know the command quotes its arguments.</summary>
    public static string HideIn(string error, string password)
    {
        var text = error.Split(", with args")[0];
        return password.Length < QuotedLettersMin || !text.StartsWith("ERR", StringComparison.Ordinal) ? text : text.Replace(password, Mask, StringComparison.Ordinal);
    }

    private static string Hide(string word, int from) => from > 0 ? word[..from] + Mask : word;

    /// <returns>The place behind a scheme; 0: there is none.</returns>
    private static int LoginAt(string word) =>
        word.IndexOf(SchemeEnd, StringComparison.Ordinal) is > 0 and var at && !word.AsSpan(0, at).ContainsAny(':', '@') ? at + SchemeEnd.Length : 0;

    /// <returns>The place behind the first such name and its equals sign; 0: there is none.</returns>
    private static int SecretValueAt(string word)
    {
        for (var at = word.IndexOf('='); at >= 0; at = word.IndexOf('=', at + 1))
        {
            var name = word[(word.AsSpan(0, at).LastIndexOfAny(NameStarts) + 1)..at];
            if (Array.Exists(SecretNames, secret => name.Contains(secret, StringComparison.OrdinalIgnoreCase)))
            {
                return at + 1;
            }
        }

        return 0;
    }
}
