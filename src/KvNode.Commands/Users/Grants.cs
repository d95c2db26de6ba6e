using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace KvNode.Commands.Users;

/// <summary>A grant says that a user has once been enabled, or has once had a certain password. If the user lacks that now, somebody has revoked it.</summary>
/// <remarks>PERSISTED: the first 8 bytes of the SHA-256 of the user's name, a blank, and the word <c>on</c> or the hash of the password.
/// So a grant reveals less than the hash that it outlives.</remarks>
internal static class Grants
{
    public static ulong OfLogin(string user) => HashOf(user + " on");

    public static ulong OfPassword(string user, string passwordHash) => HashOf($"{user} {passwordHash}");

    /// <summary>A disabled user grants nothing, whatever its passwords are.</summary>
    public static ulong[] Of(string user, UserRights rights) => rights.IsOn ? [.. rights.Passwords.Select(hash => OfPassword(user, hash)), OfLogin(user)] : [];

    /// <summary>Keeps the newest <see cref="CommandLimits.UserGrantsMax"/>. A grant that both have counts as new.</summary>
    public static ulong[] Join(ulong[] older, ulong[] newer) => [.. older.Except(newer).Concat(newer).TakeLast(CommandLimits.UserGrantsMax)];

    /// <summary>The first 8 bytes of a text's SHA-256.</summary>
    public static ulong HashOf(string text) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.Latin1.GetBytes(text)));
}
