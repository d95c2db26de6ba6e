using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;

namespace KvNode.Server.Hosting;

/// <summary>The part of CONFIG REWRITE that concerns users. With an old line, a Redis or a new cluster would accept a password that was revoked.</summary>
/// <remarks>The cluster has only the hash of a password, which Redis would not take from <c>requirepass</c>. So a line for the user takes its place.</remarks>
internal sealed class UserRewrite(ConfigLines lines, ConfigText text, SecurityOptions inFiles)
{
    /// <summary>The commands and categories that Redis lacks begin so, or have a dot.</summary>
    private static readonly string[] OwnNames =
    [
        "raft", "feed", "pdel", "delif", "getrev", "slot", "sentinel", "commandlog", "cluster|", "client|capa", "latency|timeline", "script|show",
        "@json", "@search", "@bloom", "@timeseries",
    ];

    private readonly FirstUsers _listed = FirstUsers.Read(inFiles);

    /// <summary>A flag or a variable has the password of <c>default</c>, and would contradict a line.</summary>
    public bool HasPasswordFlag { get; init; }

    public void Put(UserDirectory users)
    {
        if (inFiles.UserFile.Length > 0)
        {
            return;
        }

        var present = users.All.ToDictionary(static user => user.Name, static user => user.Rights, StringComparer.Ordinal);
        var names = present.Keys.Union(lines.All.Select(UserOf).OfType<string>(), StringComparer.Ordinal).Append(User.DefaultName);
        foreach (var name in names.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal))
        {
            var isDefault = name == User.DefaultName;
            var rights = isDefault ? users.Default.Rights : present.GetValueOrDefault(name);
            List<ConfigLine> old = [.. lines.All.Where(line => UserOf(line) == name || (isDefault && line.Name == "requirepass"))];
            var isElsewhere = !old.TrueForAll(text.Has) || (isDefault && HasPasswordFlag) || (old is [] && !isDefault && _listed.RightsOf(name) is not null);
            if (isElsewhere || (rights is not null && _listed.RightsOf(name)?.IsSameAs(rights) == true))
            {
                continue;
            }

            // Without a line Redis has no such user, except for default, who would have all rights.
            var rules = rights?.Written.Split(' ') ?? [];
            var isWritten = rights is not null && (isDefault || Array.TrueForAll(rules, IsForRedis));
            text.Replace(old, isWritten ? [$"user {Quote(name)} {string.Join(' ', rules.Select(Quote))}"] : []);
        }
    }

    private static string? UserOf(ConfigLine line) => line.Name == "user" && line.Words() is [var name, ..] ? Encoding.Latin1.GetString(name) : null;

    private static string Quote(string word) => PasswordHash.IsRule(word) ? word : ConfigText.Quote(Encoding.Latin1.GetBytes(word));

    /// <summary>A name that the file has already was accepted by its Redis.</summary>
    private bool IsForRedis(string rule)
    {
        if (rule.Trim('(', ')') is not ['+' or '-', .. var name])
        {
            return true;
        }

        var isOwn = name.Contains('.', StringComparison.Ordinal) || Array.Exists(OwnNames, own => name.StartsWith(own, StringComparison.OrdinalIgnoreCase));
        return !isOwn || inFiles.UserLines.Any(line => line.Words.Any(word => word.Length > 1 && Ascii.EqualsIgnoreCase(word.AsSpan(1), name)));
    }
}
