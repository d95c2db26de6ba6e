using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>The numbers of an asynchronous move. Zeros mean codis-server's defaults.</summary>
internal sealed class AsyncMoveRequest
{
    private const int TimeoutDefault = 30_000;
    private const int WordsDefault = 200;
    private const int DumpWordsDefault = 1000;
    private const int BytesDefault = 512 * 1024;
    private const int KeysDefault = 100;

    public MoveTarget Target { get; private set; } = new("", 0, 0);

    public PieceSize Size { get; private set; }

    public SlotRange Slots { get; private set; }

    public int Keys { get; private set; }

    /// <summary>Reads host, port, timeout, maxbulks and maxbytes; and slot and numkeys, where there are any. Null after the error has been
    /// written.</summary>
    public static AsyncMoveRequest? Read(AsyncContext cx, bool hasSlot)
    {
        var (slots, keys) = (default(SlotRange), 0);
        if (!TryRead(cx, 2, "port", ushort.MaxValue, out var port) || !TryRead(cx, 3, "timeout", int.MaxValue, out var timeout)
            || !TryRead(cx, 4, "maxbulks", int.MaxValue, out var words) || !TryRead(cx, 5, "maxbytes", int.MaxValue, out var bytes)
            || (hasSlot && !(TryReadSlots(cx, 6, out slots) && TryRead(cx, 7, "numkeys", int.MaxValue, out keys))))
        {
            return null;
        }

        timeout = OrDefault(timeout, TimeoutDefault);

        // A piece is in memory twice, and its last element goes beyond this size.
        bytes = Math.Min(OrDefault(bytes, BytesDefault), cx.Node.OutgoingBytesMax / 4);
        return new AsyncMoveRequest
        {
            Target = new MoveTarget(MoveAddress.NameOf(cx.Args[1]), port, timeout),
            Size = new PieceSize(OrDefault(words, WordsDefault), bytes, timeout),
            Slots = slots,
            Keys = Math.Min(OrDefault(keys, KeysDefault), TransferLimits.SlotKeysMax),
        };
    }

    /// <summary>Reads timeout and maxbulks of a command that only shows the messages.</summary>
    public static PieceSize? ReadSize(AsyncContext cx) =>
        TryRead(cx, 1, "timeout", int.MaxValue, out var timeout) && TryRead(cx, 2, "maxbulks", int.MaxValue, out var words)
            ? new PieceSize(OrDefault(words, DumpWordsDefault), BytesDefault, OrDefault(timeout, TimeoutDefault))
            : null;

    /// <summary>Reads one slot, or <c>first-last</c>: codis-server knows only the former.</summary>
    private static bool TryReadSlots(AsyncContext cx, int at, out SlotRange slots)
    {
        var text = cx.Args[at];
        if (text.IndexOf((byte)'-') is > 0 and var dash && CommandNumbers.TryParse(text.AsSpan(..dash), out var first)
            && CommandNumbers.TryParse(text.AsSpan((dash + 1)..), out var last) && first >= 0 && first <= last && last < SlotSortKey.Slots)
        {
            slots = new SlotRange((int)first, (int)last);
            return true;
        }

        var isRight = TryRead(cx, at, "slot", SlotSortKey.Slots - 1, out var slot);
        slots = new SlotRange(slot, slot);
        return isRight;
    }

    private static int OrDefault(int number, int otherwise) => number == 0 ? otherwise : number;

    private static bool TryRead(AsyncContext cx, int at, string name, int most, out int number)
    {
        var isRight = CommandNumbers.TryParse(cx.Args[at], out var value) && value >= 0 && value <= most;
        number = isRight ? (int)value : 0;
        return isRight || cx.Reply.Refuse(Encoding.UTF8.GetBytes($"ERR invalid value of {name} ({MoveAddress.NameOf(cx.Args[at])})"));
    }
}
