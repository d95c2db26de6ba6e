using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Users;

namespace KvNode.Server.Execution;

/// <summary>PERSISTED. See <see cref="ClientLogin"/>.</summary>
internal enum LoginState : byte
{
    Confirmed = 0,
    Unconfirmed = 1,

    /// <summary>A node has given the command, for itself or as a step of a client's command.</summary>
    Unchecked = 2,
}

/// <param name="Name">The empty name is the node itself.</param>
internal readonly record struct LoggedUser(string Name, LoginState Login);

/// <summary>The users whose commands a batch holds: for people who read the log, and for the <see cref="RightsRecheck"/>. The same trailer
/// names the writes of other shards' fronts.</summary>
/// <remarks>
/// <code>
/// trailer = [origins] change ... [i64] u32    the least revision of the users by which a command was admitted; the bytes before this number
/// origins = u24 0xFF origin ...               their count, and each <see cref="WriteOrigin"/> in the order of the commands
/// change  = u24 u8 u16 name                   from this command on, counted from 0: the state of the login, and a name of this length
/// </code>
/// PERSISTED, little-endian. A batch begins with the confirmed user <c>default</c>. Without <see cref="EntryHeader.HasLogins"/> there is no
/// revision, and all states are 0.
/// </remarks>
internal sealed class BatchUsers
{
    private const int LengthBytes = 4;
    private const int RevisionBytes = 8;
    private const int ChangeBytes = 6;
    private const int CommandMask = 0xFF_FFFF;
    private const int OriginsHeadBytes = 4;
    private const byte OriginsMark = 0xFF;

    private readonly List<WriteOrigin> _origins = [];
    private readonly List<(int Command, LoggedUser User)> _changes = [];
    private LoggedUser _user = First;

    // Of the origins and the changes.
    private int _listBytes;

    /// <summary>The least <see cref="ClientLogin.UsersRevision"/> of the batch's operations, its reads included.</summary>
    public long Revision { get; private set; } = long.MaxValue;

    public bool HasLogins => Revision != long.MaxValue;

    public int TrailerBytesMax => _listBytes + RevisionBytes + LengthBytes;

    public static LoggedUser First => new(User.DefaultName, LoginState.Confirmed);

    /// <summary>The length of the trailer at the end of these bytes; -1 if there is none.</summary>
    public static int MeasureTrailer(ReadOnlySpan<byte> body) =>
        body.Length >= LengthBytes && BinaryPrimitives.ReadUInt32LittleEndian(body[^LengthBytes..]) is var bytes && bytes <= body.Length - LengthBytes
            ? (int)bytes + LengthBytes
            : -1;

    /// <summary>The <see cref="Revision"/> of a payload that <see cref="EntryHeader.HasLogins"/>.</summary>
    public static long RevisionIn(ReadOnlySpan<byte> payload) => BinaryPrimitives.ReadInt64LittleEndian(payload[^(RevisionBytes + LengthBytes)..]);

    /// <summary>Of a payload that <see cref="EntryHeader.HasUsers"/>.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static ReadOnlySpan<WriteOrigin> OriginsOf(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        var lists = ListsOf(payload, header);
        return MeasureOrigins(lists) is > 0 and var bytes ? MemoryMarshal.Cast<byte, WriteOrigin>(lists[OriginsHeadBytes..bytes]) : default;
    }

    /// <summary>The user of each command of a payload that <see cref="EntryHeader.HasUsers"/>.</summary>
    /// <exception cref="InvalidDataException">The trailer is malformed.</exception>
    public static LoggedUser[] Read(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        Check(payload, header);
        var changes = ChangesOf(payload, header);
        var users = new LoggedUser[header.Count];
        var user = First;
        for (var command = 0; command < users.Length; command++)
        {
            changes = changes[Follow(changes, header, command, ref user)..];
            users[command] = user;
        }

        return users;
    }

    /// <summary>Applies those of the <see cref="ChangesOf"/> a payload that come up to a command.</summary>
    /// <returns>Their bytes.</returns>
    public static int Follow(ReadOnlySpan<byte> changes, EntryHeader header, int command, ref LoggedUser user)
    {
        var bytes = 0;
        while (!changes.IsEmpty && Take(ref changes, from: 0, header, out var first) is var change && first <= command)
        {
            user = new LoggedUser(Encoding.Latin1.GetString(change[ChangeBytes..]), (LoginState)change[3]);
            bytes += change.Length;
        }

        return bytes;
    }

    /// <summary>The trailer for some commands of a payload that <see cref="EntryHeader.HasUsers"/>.</summary>
    /// <param name="commands">Their numbers, ascending.</param>
    public static ReadOnlySpan<byte> TrailerOf(ReadOnlySpan<byte> payload, EntryHeader header, List<int> commands)
    {
        var users = Read(payload, header);
        var kept = new BatchUsers { Revision = header.HasLogins ? RevisionIn(payload) : long.MaxValue };
        for (var i = 0; i < commands.Count; i++)
        {
            kept.Note(i, users[commands[i]].Name, users[commands[i]].Login);
        }

        foreach (var origin in OriginsOf(payload, header))
        {
            if (commands.BinarySearch(origin.Command) is >= 0 and var command)
            {
                kept.Note(command, origin);
            }
        }

        var trailer = new byte[kept.TrailerBytesMax];
        return trailer.AsSpan(0, kept.WriteTrailer(trailer, header.HasLogins));
    }

    /// <inheritdoc cref="Read" path="/exception"/>
    public static void Check(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        var command = 0;
        for (var rest = ChangesOf(payload, header); !rest.IsEmpty;)
        {
            _ = Take(ref rest, command, header, out command);
        }

        var last = -1;
        foreach (var origin in OriginsOf(payload, header))
        {
            if (!origin.IsWellFormed || origin.Command <= last || origin.Command >= header.Count)
            {
                throw Malformed();
            }

            last = origin.Command;
        }
    }

    /// <param name="login">Null: the operations are a node's.</param>
    public LoginState NoteLogin(ClientLogin? login, long usersRevision)
    {
        if (login is null)
        {
            return LoginState.Unchecked;
        }

        Revision = Math.Min(Revision, usersRevision);
        return login.IsConfirmed ? LoginState.Confirmed : LoginState.Unconfirmed;
    }

    public void Note(int command, string user, LoginState login)
    {
        if (user != _user.Name || login != _user.Login)
        {
            _user = new LoggedUser(user, login);
            _changes.Add((command, _user));
            _listBytes += ChangeBytes + user.Length;
        }
    }

    public void Note(int command, in WriteOrigin origin)
    {
        _listBytes += WriteOrigin.Bytes + (_origins.Count == 0 ? OriginsHeadBytes : 0);
        _origins.Add(origin with { Command = command });
    }

    /// <returns>Its length.</returns>
    public int WriteTrailer(Span<byte> target, bool hasLogins)
    {
        var length = 0;
        if (_origins.Count > 0)
        {
            var origins = MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(_origins));
            BinaryPrimitives.WriteInt32LittleEndian(target, _origins.Count);
            target[3] = OriginsMark;
            origins.CopyTo(target[OriginsHeadBytes..]);
            length = OriginsHeadBytes + origins.Length;
        }

        foreach (var (command, user) in _changes)
        {
            var change = target[length..];
            BinaryPrimitives.WriteInt32LittleEndian(change, command);
            change[3] = hasLogins ? (byte)user.Login : (byte)0;
            BinaryPrimitives.WriteUInt16LittleEndian(change[4..], checked((ushort)user.Name.Length));
            length += ChangeBytes + Encoding.Latin1.GetBytes(user.Name, change[ChangeBytes..]);
        }

        if (hasLogins)
        {
            BinaryPrimitives.WriteInt64LittleEndian(target[length..], Revision);
            length += RevisionBytes;
        }

        BinaryPrimitives.WriteInt32LittleEndian(target[length..], length);
        return length + LengthBytes;
    }

    public void Reset()
    {
        _origins.Clear();
        _changes.Clear();
        _listBytes = 0;
        _user = First;
        Revision = long.MaxValue;
    }

    public static ReadOnlySpan<byte> ChangesOf(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        var lists = ListsOf(payload, header);
        return lists[MeasureOrigins(lists)..];
    }

    private static int MeasureOrigins(ReadOnlySpan<byte> lists)
    {
        if (lists is not [_, _, _, OriginsMark, ..])
        {
            return 0;
        }

        var bytes = OriginsHeadBytes + ((BinaryPrimitives.ReadInt32LittleEndian(lists) & CommandMask) * WriteOrigin.Bytes);
        return bytes <= lists.Length ? bytes : throw Malformed();
    }

    private static ReadOnlySpan<byte> ListsOf(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        var trailerBytes = header.HasUsers ? MeasureTrailer(payload[EntryHeader.Bytes..]) : -1;
        var endBytes = LengthBytes + (header.HasLogins ? RevisionBytes : 0);
        return trailerBytes >= endBytes ? payload[^trailerBytes..^endBytes] : throw Malformed();
    }

    /// <param name="from">The command of the change before.</param>
    private static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> changes, int from, EntryHeader header, out int command)
    {
        var end = changes.Length < ChangeBytes ? int.MaxValue : ChangeBytes + BinaryPrimitives.ReadUInt16LittleEndian(changes[4..]);
        command = end > changes.Length ? -1 : BinaryPrimitives.ReadInt32LittleEndian(changes) & CommandMask;
        if (command < from || command >= header.Count || changes[3] > (byte)LoginState.Unchecked)
        {
            throw Malformed();
        }

        var change = changes[..end];
        changes = changes[end..];
        return change;
    }

    private static InvalidDataException Malformed() => new("a log entry has a malformed list of users");
}
