using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;

namespace KvNode.Server.Configuration;

/// <summary>The history of a line, as its node knows it. PERSISTED.</summary>
internal enum LineState : byte
{
    /// <summary>The cluster has dealt with the line, or the line is older than the node's notes. It never changes a user.</summary>
    Settled = 0,

    /// <summary>The node had another line before, or none.</summary>
    Edited = 1,

    /// <summary>The node got the cluster's state from elsewhere, so its line may be newer or older than the cluster's.</summary>
    Unknown = 2,
}

/// <summary>One line of a node that decides about access: that of a user, <c>--requirepass</c>, or all of <c>rename-command</c> together.</summary>
/// <param name="Key">See <see cref="LineRecord"/>.</param>
/// <param name="Record">Its grants are those of the node's settled lines for this user, now and earlier.</param>
/// <param name="Text">The user's rules as the store keeps them, the one rule of <c>--requirepass</c>, or the text of <see cref="CommandRenames"/>.
/// Passwords are hashes. Empty: the line was removed. Null: its file or flag is missing at this start, so the node has no say.</param>
internal sealed record AccessLine(string Key, LineRecord Record, LineState State, string? Text)
{
    /// <summary>Null: the line is that of <c>rename-command</c>.</summary>
    public string? UserName => LineRecord.UserOf(Key);

    /// <summary>For the log.</summary>
    public string Name => UserName is { } name ? PrintableText.Of(ByteText.Decode(name)) : CommandRenames.Name;

    /// <summary>The hash of <c>--requirepass</c>, which says nothing about the rights of <c>default</c>. Null for any other line.</summary>
    public string? Password => UserName is not null && Text is ['#', .. var hash] ? hash : null;

    /// <summary>For the line of a user that is neither removed nor a <see cref="Password"/>.</summary>
    public UserRights Rights => UserRights.From(Text!.Split('\n'));

    /// <summary>The grants of this version of the line.</summary>
    public ulong[] OwnGrants => UserName is not { } name || string.IsNullOrEmpty(Text) ? []
        : Password is { } hash ? [Grants.OfPassword(name, hash)]
        : Grants.Of(name, Rights);

    public static AccessLine Of(string key, LineSource source, string text) =>
        new(key, new LineRecord(source, text.Length == 0 ? LineRecord.NoLine : Grants.HashOf(text), []), LineState.Edited, text);

    public static AccessLine Of(ListedUser user, LineSource source) => Of(LineRecord.KeyOf(user.Name), source, Encoding.Latin1.GetString(user.Record));

    public static string NamesOf(IReadOnlyCollection<AccessLine> lines)
    {
        var names = string.Join(", ", lines.Take(Limits.LoggedLinesMax).Select(static line => line.Name));
        return lines.Count > Limits.LoggedLinesMax ? $"{names} and {lines.Count - Limits.LoggedLinesMax} more" : names;
    }

    public AccessLine Settle() => this with { State = LineState.Settled, Record = Record with { Grants = Grants.Join(Record.Grants, OwnGrants) } };

    /// <summary>The cluster is as the line says, so applying it would change nothing.</summary>
    public bool HoldsIn(ClusterState state)
    {
        if (UserName is not { } name)
        {
            return Text == (state.Renames?.Text ?? "");
        }

        var present = state.Users.Find(name)?.Rights;
        if (present is null || Text is "")
        {
            return present is null && Text is "";
        }

        return Password is { } hash ? present.Passwords is [var only] && only == hash : present.Canonical == Rights.Canonical;
    }
}
