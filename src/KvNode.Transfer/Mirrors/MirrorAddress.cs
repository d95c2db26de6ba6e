using System.Text;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Mirrors;

/// <summary>The HTTP interface of another site, and the login there.</summary>
/// <param name="Targets">The addresses of its nodes. Each ends in a slash.</param>
/// <param name="Login">For the Authorization header: user and password; empty: none.</param>
internal sealed record MirrorAddress(IReadOnlyList<Uri> Targets, string Login)
{
    private const string DefaultUser = "default";

    /// <summary>A slash in the password has ended the login early. So the host and the path have parts of the password.</summary>
    public bool HasCutLogin => Targets[0].AbsolutePath.Contains('@');

    /// <param name="text"><c>http[s]://[[user]:password@]host[:port][,host[:port] ...][/path]</c></param>
    /// <returns>Null: it is no address.</returns>
    public static MirrorAddress? Parse(string text)
    {
        var scheme = text.IndexOf("://", StringComparison.Ordinal);
        if (scheme < 0 || text[..scheme].ToUpperInvariant() is not ("HTTP" or "HTTPS") || text.Length > TransferLimits.MirrorUrlCharsMax
            || text.AsSpan().ContainsAnyExceptInRange('!', '~') || text.AsSpan().ContainsAny('?', '#'))
        {
            return null;
        }

        var rest = text[(scheme + 3)..];
        var slash = rest.IndexOf('/', StringComparison.Ordinal);
        var (authority, path) = slash < 0 ? (rest, "") : (rest[..slash], rest[slash..].TrimEnd('/'));
        var at = authority.LastIndexOf('@');
        var targets = new List<Uri>();
        foreach (var host in authority[(at + 1)..].Split(','))
        {
            if (!Uri.TryCreate($"{text[..scheme]}://{host}{path}/", UriKind.Absolute, out var target) || target.Host.Length == 0 || target.UserInfo.Length > 0)
            {
                return null;
            }

            targets.Add(target);
        }

        return new MirrorAddress(targets, at < 0 ? "" : LoginOf(authority[..at]));
    }

    /// <summary>Without the login: it is shown to people.</summary>
    public override string ToString() =>
        Passwords.Hide($"{Targets[0].Scheme}://{string.Join(',', Targets.Select(static target => target.Authority))}{Targets[0].AbsolutePath.TrimEnd('/')}");

    private static string LoginOf(string text)
    {
        var words = text.Split(':', 2);
        var user = words.Length == 2 && words[0].Length > 0 ? Uri.UnescapeDataString(words[0]) : DefaultUser;
        return "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{Uri.UnescapeDataString(words[^1])}"));
    }
}
