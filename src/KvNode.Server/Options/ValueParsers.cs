using System.Globalization;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Sockets;

namespace KvNode.Server.Options;

/// <summary>The kinds of value a setting may have. Each answers null or what is wrong, in words for people.</summary>
internal static class ValueParsers
{
    /// <summary>The problem of a text that has a login where none belongs.</summary>
    public static string NoLogin(string text) => $"'{Passwords.Hide(text)}' has a login, and none belongs here";

    public static string? Text(string text, out string value)
    {
        value = text;
        return null;
    }

    public static string? Path(string text, out string value)
    {
        value = text;
        return text.Length == 0 ? "the path is empty" : null;
    }

    /// <param name="value">Null for an empty text.</param>
    public static string? Slots(string text, out SlotSet? value)
    {
        value = null;
        return text.Length == 0 || (SlotSet.TryParse(text, out value) && !value.IsEmpty) ? null
            : "it must be ranges of slots from 0 to 16383, or the anchor slot 16384, such as 0-5460,7000";
    }

    /// <summary>For a secret or its file. A script's variable that is not set must not leave a node open.</summary>
    public static string? NotEmpty(string text, out string value)
    {
        value = text;
        return text.Length == 0 ? "it is empty; leave the flag out to go without" : null;
    }

    /// <summary>A script's variable that is not set must not leave a cluster without backups.</summary>
    public static string? ArchiveLocation(string text, out string value) => NotEmpty(text, out value) ?? ObjectStore.Problem(text);

    /// <summary>Empty, or names with blanks between them.</summary>
    public static string? PeerNames(string text, out string value)
    {
        value = text;
        var names = CertificateNames.ListOf(text);
        return text.Length > 0 && names.Length == 0 ? "it must have at least one name, or be empty"
            : text.Any(static letter => letter != ' ' && (char.IsWhiteSpace(letter) || letter == ',')) ? "blanks separate the names, and no commas or other whitespace"
            : names.Contains(".") ? "a dot is no name"
            : null;
    }

    /// <summary>The field of a client's certificate that names its user.</summary>
    public static string? UserField(string text, out string value)
    {
        value = text.ToUpperInvariant();
        return value is "CN" or "OFF" ? null : "argument(s) must be one of the following: CN, off";
    }

    /// <summary>Empty, or an address with a host.</summary>
    public static string? OptionalAddress(string text, out string value)
    {
        value = text;
        return text.Length == 0 ? null
            : ListenAddress.TryParse(text, out var address) is { } problem ? problem
            : address.IsEveryAddress ? $"'{text}' has no host: write a machine's name or address before the port"
            : null;
    }

    /// <summary>Empty, <c>wait</c>, or addresses with a host and commas between.</summary>
    public static string? JoinTargets(string text, out string[] value)
    {
        var targets = value = text.Length == 0 ? [] : text.Split(',', StringSplitOptions.TrimEntries);
        return text == RaftOptions.WaitToBeAdded ? null
            : targets.Contains("") ? "the list has an empty entry"
            : targets.Length > Limits.JoinListMax ? $"the list has more than {Limits.JoinListMax} addresses"
            : targets.Select(static target => OptionalAddress(target, out _)).FirstOrDefault(static problem => problem is not null)
            ?? targets.CountBy(static target => target, StringComparer.OrdinalIgnoreCase).Where(static one => one.Value > 1)
                .Select(static one => $"'{one.Key}' is on the list twice").FirstOrDefault();
    }

    /// <summary>The same, and a single address is checked too.</summary>
    public static string? MeetTargets(string text, out string[] value) => JoinTargets(text, out value) ?? (value is [var one and not "wait"] ? OptionalAddress(one, out _) : null);

    /// <summary>Empty, or an address that clients can call.</summary>
    public static string? Announced(string text, out string value) => OptionalAddress(text, out value)
        ?? (ListenAddress.TryParse(text, out var address) is null && address.Port == 0 ? $"'{text}' has port 0, which no client can call" : null);

    /// <summary>INFO has one line for it.</summary>
    public static string? Zone(string text, out string value)
    {
        value = text;
        return text.Length > Limits.ZoneLengthMax || text.Any(char.IsControl) ? $"a zone has at most {Limits.ZoneLengthMax} characters, and no control characters" : null;
    }

    public static ValueParser<int> Percent(Bounds bounds) => (string text, out int value) => Number(bounds)(text.EndsWith('%') ? text[..^1] : text, out value);

    public static string? TrueOrFalse(string text, out bool value) =>
        OneOf(text, out value, [("true", true), ("false", false), ("yes", true), ("no", false)]);

    /// <summary>Empty, or an entry of the log as messages name it.</summary>
    public static string? Entry(string text, out EntryId value)
    {
        var at = text.IndexOf('@', StringComparison.Ordinal);
        value = default;
        if (text.Length == 0)
        {
            return null;
        }

        if (at < 0 || !ulong.TryParse(text.AsSpan(0, at), NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            || !ulong.TryParse(text.AsSpan(at + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var term))
        {
            return $"'{text}' is no entry such as 120@3, as the message of the node names it";
        }

        value = new EntryId(term, index);
        return null;
    }

    /// <summary>A level beyond this program's is refused, because a mistyped number would hold nothing.</summary>
    public static string? LevelHold(string text, out int value)
    {
        if (!int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value) || value > ClusterLevel.OfThisProgram)
        {
            return $"'{text}' is not a cluster level from {ClusterLevel.Minimum} to {ClusterLevel.OfThisProgram}, or 0 for no hold. INFO raft shows raft_cluster_level";
        }

        // A rise of the level cannot be undone, so the node must not ignore this hold.
        return value is 0 or >= ClusterLevel.Minimum
            ? null
            : $"this release cannot hold a cluster at level {value}, because it needs level {ClusterLevel.Minimum}. Start this node with its earlier binary again, "
                + "and stop no other node before that. Then remove the hold with the previous release, one node at a time, and upgrade when INFO raft shows "
                + $"raft_cluster_level:{ClusterLevel.Minimum}. Or stop all nodes, and set the hold to {ClusterLevel.Minimum} or remove it. See docs/upgrade.md";
    }

    /// <summary>A whole number within bounds, both allowed.</summary>
    public static ValueParser<int> Number(Bounds bounds) => (string text, out int value) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out value) && bounds.Contain(value)
            ? null
            : $"'{text}' is not a whole number from {bounds.Min} to {bounds.Max}";

    /// <summary>The word <c>auto</c> stands for the default.</summary>
    public static ValueParser<int> NumberOrAuto(Bounds bounds) => (string text, out int value) =>
        Number(bounds)(text.Equals("auto", StringComparison.OrdinalIgnoreCase) ? $"{bounds.Default}" : text, out value) is { } error ? $"{error}, or auto" : null;

    /// <summary>A <see cref="MemorySize"/> within bounds, both allowed.</summary>
    public static ValueParser<int> Size(Bounds bounds) => (string text, out int value) =>
    {
        value = 0;
        if (!MemorySize.TryParse(text, out var bytes))
        {
            return $"'{text}' is not a size such as 1048576, 512kb or 64mb";
        }

        if (!bounds.Contain(bytes))
        {
            return $"'{text}' is not between {SizeText(bounds.Min)} and {SizeText(bounds.Max)}";
        }

        value = (int)bytes;
        return null;
    };

    /// <summary>Empty, the size of the process's memory, or its share of what the system allows.</summary>
    public static string? Memory(string text, out MemoryLimit? value)
    {
        if (text.EndsWith('%'))
        {
            return MemoryLimit.Read().TryShare(text, out value);
        }

        value = MemorySize.TryParse(text, out var bytes) && bytes >= Limits.MemoryBytesMin ? new MemoryLimit(bytes, MemoryLimit.OfFlag) : null;
        return value is null && text.Length > 0 ? $"'{text}' is not a size of {SizeText(Limits.MemoryBytesMin)} or more, such as 512mb or 4gb" : null;
    }

    /// <summary>The size in the largest unit that divides it, as it would be typed.</summary>
    public static string SizeText(long bytes) => bytes switch
    {
        > 0 when bytes % (1 << 30) == 0 => $"{bytes >> 30}gb",
        > 0 when bytes % (1 << 20) == 0 => $"{bytes >> 20}mb",
        > 0 when bytes % (1 << 10) == 0 => $"{bytes >> 10}kb",
        _ => bytes.ToString(CultureInfo.InvariantCulture),
    };

    /// <summary>Case does not matter; as in the original, <c>med</c> is short for <c>medium</c>.</summary>
    public static string? OneOf<T>(string text, out T value, ReadOnlySpan<(string Word, T Value)> choices)
    {
        var word = text.Equals("med", StringComparison.OrdinalIgnoreCase) ? "medium" : text;
        var words = new List<string>();
        foreach (var choice in choices)
        {
            if (word.Equals(choice.Word, StringComparison.OrdinalIgnoreCase))
            {
                value = choice.Value;
                return null;
            }

            words.Add(choice.Word);
        }

        value = default!;
        return $"'{text}' is none of {string.Join(", ", words)}{Typos.Hint(text, words)}";
    }
}
