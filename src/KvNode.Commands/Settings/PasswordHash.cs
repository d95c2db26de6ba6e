using System.Buffers;
using System.Security.Cryptography;
using System.Text;

namespace KvNode.Commands.Settings;

/// <summary>The form in which the log, the store and ACL rules hold a password.</summary>
internal static class PasswordHash
{
    private static readonly SearchValues<char> HexDigits = SearchValues.Create("0123456789abcdef");

    /// <summary>The SHA-256 of a password, as rules have it.</summary>
    public static string Of(ReadOnlySpan<byte> password) => Convert.ToHexStringLower(SHA256.HashData(password));

    /// <summary>The rule for a value of <c>requirepass</c>. The value may be that rule already, because CONFIG GET shows it so.</summary>
    public static string Rule(ReadOnlySpan<byte> password) =>
        Encoding.Latin1.GetString(password) is var text && (text is "" || (text[0] == '#' && IsRule(text))) ? text : "#" + Of(password);

    /// <summary>Whether a rule names a password by its hash.</summary>
    public static bool IsRule(string rule) =>
        rule.Length == 1 + (2 * SHA256.HashSizeInBytes) && rule[0] is ('#' or '!') && !rule.AsSpan(1).ContainsAnyExcept(HexDigits);
}
