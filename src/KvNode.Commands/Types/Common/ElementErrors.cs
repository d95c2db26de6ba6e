using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>Errors of commands that answer for each of their items.</summary>
internal static class ElementErrors
{
    /// <param name="isElement">The error is one element of the reply. The command has not failed then: its other items count, and so do its events.</param>
    public static void ErrorAmong(this RespWriter reply, ReadOnlySpan<byte> error, bool isElement)
    {
        if (!isElement)
        {
            reply.Error(error);
            return;
        }

        reply.Raw("-"u8);
        reply.Raw(error);
        reply.Raw("\r\n"u8);
    }
}
