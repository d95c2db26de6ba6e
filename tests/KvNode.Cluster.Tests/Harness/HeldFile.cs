using System.Buffers.Binary;
using System.Globalization;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Reads the file <c>held</c>, in which a member notes how many entries the others have had. A test waits for that before it restores one of them.</summary>
internal static class HeldFile
{
    // After the checksum, the length, the version, two ids and the length of the content.
    private const int ContentAt = 29;

    /// <returns>0: the witness has stored nothing about that running member.</returns>
    public static ulong Of(ClusterNode witness, ClusterNode member)
    {
        var path = Path.Combine(witness.Data, "held");
        if (member.TryInfo() is not { } info || !File.Exists(path) || File.ReadAllBytes(path) is not { Length: > ContentAt } bytes)
        {
            return 0;
        }

        var count = BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(ContentAt));
        var numbers = Enumerable.Range(0, 2 * count).Select(i => BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(ContentAt + sizeof(int) + (i * sizeof(ulong))))).ToList();
        var at = numbers.IndexOf(ulong.Parse(info.NodeId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture));
        return at < 0 ? 0 : numbers[count + at];
    }
}
