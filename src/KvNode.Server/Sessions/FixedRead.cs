using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The push by which a session tells its front what a blocked read waits for. The <c>$</c> of XREAD means the last entry when the command came.
/// If the front repeated it with <c>$</c> at another member or shard, the client would never get the entries that were added in between.</summary>
/// <remarks>ON THE WIRE: a push of <c>fixed</c> and the command, with ids in the place of such words. It precedes the command's reply.</remarks>
internal static class FixedRead
{
    private static ReadOnlySpan<byte> Head => ">2\r\n$5\r\nfixed\r\n"u8;

    public static byte[] Encode(byte[][] args) => [.. Head, .. CommandArgs.Encode(args)];

    /// <returns>False: it is another push.</returns>
    public static bool TryRead(ReadOnlySpan<byte> push, out ReadOnlySpan<byte> command)
    {
        var isFixed = push.StartsWith(Head);
        command = isFixed ? push[Head.Length..] : default;
        return isFixed;
    }
}
