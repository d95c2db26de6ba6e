using System.Globalization;
using System.Text;

namespace KvNode.Protocol.Rdb;

/// <summary>A version of the RDB file. A server reads no later version than the one that it writes.</summary>
/// <param name="Version">Valkey's own versions begin at 80.</param>
internal readonly record struct RdbFormat(int Version)
{
    public const int HeadBytes = 9;

    public static RdbFormat Redis6 => new(9);

    public static RdbFormat Redis7 => new(10);

    public static RdbFormat Redis74 => new(12);

    public static RdbFormat Valkey9 => new(80);

    public bool IsValkey => Version >= Valkey9.Version;

    public bool HasStreams => Version >= Redis6.Version;

    public bool HasFunctions => Version >= Redis7.Version;

    public bool HasFieldTimes => Version >= Redis74.Version;

    /// <summary>The newest type of stream that both this version and KvNode's writer have.</summary>
    public byte StreamType => Version switch
    {
        >= (int)RdbVersion.Redis88 when !IsValkey => RdbTypes.StreamWithReleasedEntries,
        > 10 => RdbTypes.StreamWithActiveTimes,
        10 => RdbTypes.Stream,
        _ => RdbTypes.FirstStream,
    };

    /// <summary>The first <see cref="HeadBytes"/> of a file.</summary>
    public byte[] Head => Encoding.ASCII.GetBytes(IsValkey
        ? string.Create(CultureInfo.InvariantCulture, $"VALKEY{Version:D3}")
        : string.Create(CultureInfo.InvariantCulture, $"REDIS{Version:D4}"));

    /// <returns>Null: no RDB file begins with these bytes.</returns>
    public static RdbFormat? Of(ReadOnlySpan<byte> head) =>
        head.Length >= HeadBytes && RdbFile.NameBytesOf(head) is > 0 and var name
        && int.TryParse(head[name..HeadBytes], NumberStyles.None, CultureInfo.InvariantCulture, out var version) ? new RdbFormat(version) : null;
}
