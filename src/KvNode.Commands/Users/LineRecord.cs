using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>The origin of a line. PERSISTED.</summary>
internal enum LineSource : byte
{
    /// <summary>An argument or a variable.</summary>
    Flag = 0,
    ConfigFile = 1,
    AclFile = 2,
}

/// <summary>The cluster's record of a line that most voters had: that of one user, or all of <c>rename-command</c> together.</summary>
/// <remarks>The users themselves cannot tell an edited line from one that a command has overtaken, because both differ from the user. The
/// <see cref="Digest"/> can. PERSISTED from cluster level 7 on, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 'L'           -> nothing; it exists once the cluster has recorded any line, and has the revision of the last such write
/// 'L' 'u' name  -> source 1, digest 8, and 8 for each grant
/// 'L' 'r'       -> the same for rename-command
/// </code></remarks>
/// <param name="Digest"><see cref="NoLine"/>: most voters have removed the line.</param>
/// <param name="Grants">See <see cref="Users.Grants"/>.</param>
internal sealed record LineRecord(LineSource Source, ulong Digest, ulong[] Grants)
{
    public const ulong NoLine = 0;
    public const string RenamesKey = "r";

    private const string UserPrefix = "u";
    private const byte Letter = (byte)'L';
    private const int GrantsAt = 1 + sizeof(ulong);

    public static CommandSpec[] Commands { get; } =
    [
        new WriteCommand("ACL.LINES", -3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Records the lines of users that most voters have.", Write)
        {
            Syntax = "key record [key record ...]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true },
            Level = Since.LineRecords,
            IsSecret = static (_, at) => at % 2 == 0 && at > 0,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
        },
    ];

    public static ReadOnlySpan<byte> KeyOfRevision => [Letter];

    public static string KeyOf(string user) => UserPrefix + user;

    /// <returns>Null: it is <see cref="RenamesKey"/>.</returns>
    public static string? UserOf(string key) => key == RenamesKey ? null : key[UserPrefix.Length..];

    /// <returns>0: the cluster has never recorded a line.</returns>
    public static long RevisionIn(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        return view.VersionOf(KeyOfRevision);
    }

    public static LineRecord? Find(KeyspaceView view, string key)
    {
        using var system = new SystemDatabase(view);
        return view.TryGetRecord(StoredKey(key), out var stored) ? Decode(stored) : null;
    }

    public static List<(string Key, LineRecord Record)> AllIn(KeyspaceView view) =>
    [
        .. SystemDatabase.ReadAll(view, [Letter]).Where(static stored => stored.Key.Length > 1)
            .Select(static stored => (Encoding.Latin1.GetString(stored.Key.AsSpan(1)), Decode(stored.Value))),
    ];

    public static LineRecord Decode(ReadOnlySpan<byte> bytes)
    {
        var grants = new ulong[(bytes.Length - GrantsAt) / sizeof(ulong)];
        for (var i = 0; i < grants.Length; i++)
        {
            grants[i] = BinaryPrimitives.ReadUInt64BigEndian(bytes[(GrantsAt + (i * sizeof(ulong)))..]);
        }

        return new LineRecord((LineSource)bytes[0], BinaryPrimitives.ReadUInt64BigEndian(bytes[1..]), grants);
    }

    /// <summary>Call it before a user changes, so that no later line gives back what the change takes away. A user without a line has no record.</summary>
    /// <remarks>It is free, because the write keeps the price that releases have given it.</remarks>
    public static void KeepGrants(WriteView view, User? user)
    {
        using var paused = view.Meter.Pause();
        if (user is not null && Find(view, KeyOf(user.Name)) is { } record)
        {
            record.AddGrants(view, KeyOf(user.Name), Users.Grants.Of(user.Name, user.Rights));
        }
    }

    /// <summary>Adds the grants of another shard's record, whose users this cluster adopts. The lines stay those of its own voters.</summary>
    public static void Adopt(WriteView view, string key, LineRecord other) =>
        (Find(view, key) ?? new LineRecord(other.Source, NoLine, [])).AddGrants(view, key, other.Grants);

    public byte[] Encode()
    {
        var bytes = new byte[GrantsAt + (Grants.Length * sizeof(ulong))];
        bytes[0] = (byte)Source;
        BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(1), Digest);
        for (var i = 0; i < Grants.Length; i++)
        {
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(GrantsAt + (i * sizeof(ulong))), Grants[i]);
        }

        return bytes;
    }

    private static byte[] StoredKey(string key) => [Letter, .. Encoding.Latin1.GetBytes(key)];

    private static void Write(ref WriteContext cx)
    {
        using var system = new SystemDatabase(cx.Db);
        for (var i = 1; i + 1 < cx.Args.Count; i += 2)
        {
            cx.Db.SetString([Letter, .. cx.Args[i]], cx.Args[i + 1]);
        }

        cx.Db.SetString(KeyOfRevision, []);
        cx.Reply.Ok();
    }

    private void AddGrants(WriteView view, string key, ulong[] grants)
    {
        if (grants.Except(Grants).Any())
        {
            using var system = new SystemDatabase(view);
            view.SetString(StoredKey(key), (this with { Grants = Users.Grants.Join(Grants, grants) }).Encode());
        }
    }
}
