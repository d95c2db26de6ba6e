using System.Buffers.Binary;

namespace KvNode.Server.Execution;

/// <summary>The leader's verdict on each write, script and transaction of a payload that <see cref="EntryHeader.HasVerdicts"/>.</summary>
/// <remarks>PERSISTED, little-endian: one i32 for each, between the header and the commands. It is <see cref="Refused"/>, <see cref="Unlimited"/>,
/// or the allowance in bytes for the <see cref="Commands.Table.Features.SpaceTally"/>.</remarks>
internal static class ReserveVerdicts
{
    public const int Refused = -1;
    public const int Unlimited = int.MaxValue;

    /// <returns>Empty if the payload has none.</returns>
    public static int[] Read(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        if (!header.HasVerdicts)
        {
            return [];
        }

        var verdicts = new int[header.Count];
        for (var i = 0; i < verdicts.Length; i++)
        {
            verdicts[i] = BinaryPrimitives.ReadInt32LittleEndian(payload[(EntryHeader.Bytes + (i * sizeof(int)))..]);
        }

        return verdicts;
    }

    /// <summary>A copy of a payload without verdicts, with these.</summary>
    public static byte[] Insert(ReadOnlySpan<byte> payload, ReadOnlySpan<int> verdicts)
    {
        var header = EntryHeader.Read(payload);
        Invariant.Check(verdicts.Length == header.Count, "each command has one verdict");
        var bodyAt = EntryHeader.Bytes + (verdicts.Length * sizeof(int));
        var body = payload[EntryHeader.Bytes..];
        var judged = new byte[bodyAt + body.Length];
        (header with { HasVerdicts = true }).Write(judged);
        for (var i = 0; i < verdicts.Length; i++)
        {
            BinaryPrimitives.WriteInt32LittleEndian(judged.AsSpan(EntryHeader.Bytes + (i * sizeof(int))), verdicts[i]);
        }

        body.CopyTo(judged.AsSpan(bodyAt));
        return judged;
    }
}
