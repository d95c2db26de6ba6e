using System.Text;

namespace KvNode.Protocol.Resp;

/// <summary>A RESP3 push of one word and one number.</summary>
internal sealed class NumberPush(string word)
{
    private readonly byte[] _head = Encoding.ASCII.GetBytes($">2\r\n${word.Length}\r\n{word}\r\n:");

    public void Write(RespWriter writer, ulong number)
    {
        writer.Raw(_head.AsSpan()[..^1]);
        writer.Integer((long)number);
    }

    public byte[] Encode(ulong number)
    {
        using var push = new RespWriter();
        Write(push, number);
        return push.Written.ToArray();
    }

    /// <returns>False: it is another push.</returns>
    public bool TryRead(ReadOnlySpan<byte> push, out ulong number)
    {
        number = 0;
        return push.StartsWith(_head) && ulong.TryParse(push[_head.Length..^2], out number);
    }
}
