using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>Numbers in slot commands. Each function is false after it has written codis-server's error.</summary>
internal static class SlotNumbers
{
    public static bool TryRead(ReadOnlySpan<byte> text, RespWriter reply, out int number)
    {
        number = 0;
        if (!CommandNumbers.TryParse(text, out var value))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        if (value is < int.MinValue or > int.MaxValue)
        {
            return reply.Refuse("ERR value is out of range"u8);
        }

        number = (int)value;
        return true;
    }

    public static bool TryReadSlot(ReadOnlySpan<byte> text, RespWriter reply, out int slot) =>
        TryRead(text, reply, out slot) && Holds(slot is >= 0 and < SlotSortKey.Slots, "ERR invalid slot number = "u8, slot, reply);

    public static bool TryReadCount(ReadOnlySpan<byte> text, RespWriter reply, out int count) =>
        TryRead(text, reply, out count) && Holds(count >= 0, "ERR invalid slot count = "u8, count, reply);

    /// <param name="milliseconds">0 means 100.</param>
    public static bool TryReadTimeout(ReadOnlySpan<byte> text, RespWriter reply, out int milliseconds)
    {
        var isRight = TryRead(text, reply, out milliseconds) && Holds(milliseconds >= 0, "ERR invalid timeout = "u8, milliseconds, reply);
        milliseconds = milliseconds == 0 ? 100 : milliseconds;
        return isRight;
    }

    private static bool Holds(bool isRight, ReadOnlySpan<byte> otherwise, int number, RespWriter reply) =>
        isRight || reply.Refuse(RespError.Compose(otherwise, number, default));
}
