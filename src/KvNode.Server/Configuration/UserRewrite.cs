using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The part of CONFIG REWRITE that concerns users. With an old line, a Redis or a new cluster would accept a password that was revoked.</summary>
/// <remarks>The cluster has only the hash of a password, which Redis would not take from <c>requirepass</c>. So a line for the user takes its place.</remarks>
internal sealed class UserRewrite(ConfigLines lines, ConfigText text, SecurityOptions inFiles, Action<string> warn)
{
    /// <summary>The commands and categories that Redis lacks begin so, or have a dot.</summary>
    private static readonly string[] OwnNames =
    [
        "raft", "feed", "pdel", "delif", "getrev", "raiserev", "slot", "sentinel", "commandlog", "client|capa", "latency|timeline", "script|show", "memory|prefixes",
        "cluster|migrateslots", "cluster|getslotmigrations", "cluster|cancelslotmigrations", "cluster|takeover", "cluster|detach", "cluster|overview",
        "cluster|refusals", "cluster|leaving", "@json", "@search", "@bloom", "@timeseries",
    ];

    private readonly FirstUsers _listed = FirstUsers.Read(inFiles);

    /// <summary>A flag or a variable has the password of <c>default</c>, and would contradict a line.</summary>
    public bool HasPasswordFlag { get; init; }

    /// <returns>The outdated lines of users in included files. No line can override them, because Redis refuses a second line for a user.</returns>
    public List<ConfigLine> Put(UserDirectory users)
    {
        List<ConfigLine> outdated = [];
        if (inFiles.UserFile.Length > 0)
        {
            return outdated;
        }

        var present = users.All.ToDictionary(static user => user.Name, static user => user.Rights, StringComparer.Ordinal);
        var names = present.Keys.Union(inFiles.UserLines.Select(static line => NameIn(line.Words)).OfType<string>(), StringComparer.Ordinal).Append(User.DefaultName);
        foreach (var name in names.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal))
        {
            var isDefault = name == User.DefaultName;
            var rights = isDefault ? users.Default.Rights : present.GetValueOrDefault(name);
            if (rights is not null && _listed.RightsOf(name)?.IsSameAs(rights) == true)
            {
                continue;
            }

            List<ConfigLine> old = [.. lines.All.Where(line => line.Name == "user" ? NameIn(line.Words()) == name : isDefault && line.Name == "requirepass")];
            var ofUser = old.Find(static line => line.Name == "user");
            if ((isDefault && HasPasswordFlag) || (ofUser is null && inFiles.UserLines.Any(line => NameIn(line.Words) == name)))
            {
                warn($"CONFIG REWRITE leaves out the changed user {Quote(name)}, because a flag, a variable or another input describes it. Change it there");
            }
            else if (ofUser is not null && !text.Has(ofUser))
            {
                outdated.Add(ofUser);
            }
            else
            {
                // The requirepass of an included file would contradict the new line.
                string[] reset = old.TrueForAll(text.Has) ? [] : ["requirepass \"\""];
                text.Replace(old, rights is null ? [] : [.. reset, $"user {Quote(name)} {string.Join(' ', RulesOf(name, rights).Select(Quote))}"]);
            }
        }

        return outdated;
    }

    private static string? NameIn(IReadOnlyList<byte[]> words) => words is [var name, ..] ? Encoding.Latin1.GetString(name) : null;

    private static string Quote(string word) => PasswordHash.IsRule(word) ? word : ConfigText.Quote(Encoding.Latin1.GetBytes(word));

    private static bool Names(ReadOnlySpan<byte> rule, string name) => rule.Trim("()"u8) is [(byte)'+' or (byte)'-', .. var named] && Ascii.EqualsIgnoreCase(named, name);

    /// <summary>Redis refuses a file with a command that it lacks, so a rule that grants one is left out. A rule that denies one must stay,
    /// or a new cluster would give the user more rights. The user <c>default</c> keeps all rules, because it may be the only one.</summary>
    private List<string> RulesOf(string name, UserRights rights)
    {
        List<string> rules = [.. rights.Written.Split(' ')];
        if (rights.Level >= Since.Namespaces)
        {
            warn($"CONFIG REWRITE writes the databases or limits of the user {Quote(name)}. Remove these rules before you start a Redis, which lacks them");
        }

        var own = rules.FindAll(rule => !IsForRedis(rule));
        if (own is [])
        {
            return rules;
        }

        var shown = string.Join(' ', own.Select(static rule => rule.Trim('(', ')')));
        if (name == User.DefaultName || !own.TrueForAll(static rule => rule is ['+', ..]))
        {
            warn($"CONFIG REWRITE writes {shown} for the user {Quote(name)}. Remove that before you start a Redis that lacks these commands");
            return rules;
        }

        warn($"CONFIG REWRITE writes the user {Quote(name)} without {shown}, which Redis may refuse. The cluster keeps these rights, and you can add them to the line");
        List<string> known = [];
        foreach (var rule in rules)
        {
            if (IsForRedis(rule))
            {
                known.Add(rule);
            }
            else if (rule is [.., ')'])
            {
                known[^1] += ")";
            }
        }

        return known;
    }

    /// <summary>A name that the file has already was accepted by its Redis.</summary>
    private bool IsForRedis(string rule)
    {
        if (rule.Trim('(', ')') is not ['+' or '-', .. var name])
        {
            return true;
        }

        var isOwn = name.Contains('.', StringComparison.Ordinal) || Array.Exists(OwnNames, own => name.StartsWith(own, StringComparison.OrdinalIgnoreCase));
        return !isOwn || inFiles.UserLines.Any(line => line.Words.Any(word => Names(word, name)));
    }
}
