using System.Net;
using System.Text;

namespace KvNode.Server.Http;

/// <summary>The list <c>acl</c> of a <c>webdis.json</c>: commands that clients may use over HTTP. The rights of their users hold beside.</summary>
internal sealed class AccessRules(IReadOnlyList<AccessRule> rules)
{
    /// <summary>Everything is allowed.</summary>
    public static AccessRules None { get; } = new([]);

    /// <summary>Whether a rule is for clients with this login. It is no user's of the node then.</summary>
    /// <param name="login">An Authorization header.</param>
    public bool Knows(string login)
    {
        foreach (var rule in rules)
        {
            if (rule.Login == login)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The last rule that names the command decides.</summary>
    /// <param name="login">The request's Authorization header, or null.</param>
    public bool Allow(ReadOnlySpan<byte> word, IPAddress? address, string? login)
    {
        if (rules.Count == 0)
        {
            return true;
        }

        var (name, isAllowed) = (Encoding.Latin1.GetString(word), true);
        foreach (var rule in rules)
        {
            if (rule.IsFor(address, login))
            {
                isAllowed = !rule.Disabled.Names(name) && (isAllowed || rule.Enabled.Names(name));
            }
        }

        return isAllowed;
    }
}

/// <param name="Network">Addresses of clients; null: all.</param>
/// <param name="Login">Their Authorization header; null: any, or none.</param>
internal sealed record AccessRule(IPNetwork? Network, string? Login, NamedCommands Enabled, NamedCommands Disabled)
{
    public bool IsFor(IPAddress? address, string? login) =>
        (Login is null || Login == login)
        && (Network is not { } network || (address is not null && network.Contains(address.Unmapped())));
}

/// <summary>Names of commands; <c>*</c> is every command.</summary>
internal sealed class NamedCommands(IEnumerable<string> names)
{
    private readonly HashSet<string> _names = new(names, StringComparer.OrdinalIgnoreCase);

    public bool Names(string command) => _names.Contains(command) || _names.Contains("*");
}
