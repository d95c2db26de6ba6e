using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Users;

namespace KvNode.Server.Execution;

/// <summary>The users whose commands a batch holds. They are for people who read the log: applying an entry does not look at them.</summary>
/// <remarks>
/// <code>
/// trailer = change ... u32     bytes of the changes
/// change  = u32 u16 name       from this command on, counted from 0, the user has a name of this length
/// </code>
/// PERSISTED, little-endian. A batch begins with the user <c>default</c>. The empty name is the node itself.
/// </remarks>
internal sealed class BatchUsers
{
    private const int LengthBytes = 4;
    private const int ChangeBytes = 6;

    private readonly ArrayBufferWriter<byte> _changes = new();
    private string _user = User.DefaultName;

    public int TrailerBytes => _changes.WrittenCount + LengthBytes;

    /// <summary>The length of the trailer at the end of these bytes; -1 if there is none.</summary>
    public static int MeasureTrailer(ReadOnlySpan<byte> body) =>
        body.Length >= LengthBytes && BinaryPrimitives.ReadUInt32LittleEndian(body[^LengthBytes..]) is var bytes && bytes <= body.Length - LengthBytes
            ? (int)bytes + LengthBytes
            : -1;

    /// <summary>The user of each command.</summary>
    /// <exception cref="InvalidDataException">The trailer is malformed.</exception>
    public static string[] Read(ReadOnlySpan<byte> trailer, int commands)
    {
        var users = new string[commands];
        var (user, from) = (User.DefaultName, 0);
        for (var rest = trailer[..^LengthBytes]; !rest.IsEmpty;)
        {
            var end = rest.Length < ChangeBytes ? int.MaxValue : ChangeBytes + BinaryPrimitives.ReadUInt16LittleEndian(rest[4..]);
            var command = end > rest.Length ? -1 : BinaryPrimitives.ReadInt32LittleEndian(rest);
            if (command < from || command >= commands)
            {
                throw new InvalidDataException("a log entry has a malformed list of users");
            }

            users.AsSpan(from..command).Fill(user);
            (user, from) = (Encoding.Latin1.GetString(rest[ChangeBytes..end]), command);
            rest = rest[end..];
        }

        users.AsSpan(from).Fill(user);
        return users;
    }

    public void Note(int command, string user)
    {
        if (user == _user)
        {
            return;
        }

        _user = user;
        var change = _changes.GetSpan(ChangeBytes + user.Length);
        BinaryPrimitives.WriteInt32LittleEndian(change, command);
        BinaryPrimitives.WriteUInt16LittleEndian(change[4..], checked((ushort)user.Length));
        _changes.Advance(ChangeBytes + Encoding.Latin1.GetBytes(user, change[ChangeBytes..]));
    }

    public void WriteTrailer(Span<byte> target)
    {
        _changes.WrittenSpan.CopyTo(target);
        BinaryPrimitives.WriteInt32LittleEndian(target[_changes.WrittenCount..], _changes.WrittenCount);
    }

    public void Reset()
    {
        _changes.ResetWrittenCount();
        _user = User.DefaultName;
    }
}
