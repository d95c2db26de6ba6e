using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>Glob over names in which case does not count: settings, commands.</summary>
internal sealed class CommandGlob
{
    private readonly KeyMatcher _matcher;

    public CommandGlob(ReadOnlySpan<byte> pattern)
    {
        var lower = pattern.ToArray();
        foreach (ref var letter in lower.AsSpan())
        {
            letter = letter is >= (byte)'A' and <= (byte)'Z' ? (byte)(letter | 0x20) : letter;
        }

        _matcher = new KeyMatcher(lower);
    }

    /// <summary>False after the error has been written: the pattern, of names or of keys, is too long.</summary>
    public static bool Fits(ReadOnlySpan<byte> pattern, RespWriter reply) =>
        pattern.Length <= CommandLimits.PatternBytesMax || reply.RefuseOverLimit(RespError.Compose("ERR pattern is longer than "u8, CommandLimits.PatternBytesMax, " bytes"u8));

    /// <param name="name">Its letters are ASCII.</param>
    public static byte[] Encode(string name) => Encoding.ASCII.GetBytes(name.ToLowerInvariant());

    public bool Matches(string name) => Matches(Encode(name));

    /// <param name="name">From <see cref="Encode"/>, for a name that meets many patterns.</param>
    public bool Matches(ReadOnlySpan<byte> name) => _matcher.Matches(name);
}
