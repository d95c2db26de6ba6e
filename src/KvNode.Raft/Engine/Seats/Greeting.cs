using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>A member sends this to another one ahead of its Raft messages: see <see cref="HistoryCheck"/>.</summary>
/// <remarks>ON THE WIRE as a note: u64 <paramref name="Held"/>, 9 bytes of zero, and the history.</remarks>
/// <param name="Held">The receiver's member has had the committed entries up to this index.</param>
/// <param name="History">The sender's log.</param>
internal sealed record Greeting(ulong Held, LogHistory History)
{
    /// <returns>Null: the bytes are no greeting.</returns>
    public static Greeting? Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            var reader = new CoreReader(bytes);
            var held = reader.Number();
            _ = reader.Number();
            _ = reader.Byte();
            return new Greeting(held, LogHistory.Read(ref reader));
        }
        catch (FormatException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        var writer = new CoreWriter();
        writer.Number(Held);
        writer.Number(0);
        writer.Byte(0);
        History.Write(writer);
        return writer.ToArray();
    }
}
