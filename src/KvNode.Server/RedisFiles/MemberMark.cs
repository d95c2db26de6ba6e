using System.Text;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Server.RedisFiles;

/// <summary>The members of a cluster, as a field at the beginning of its export. The field goes wherever the file is copied, and Redis ignores it.</summary>
/// <remarks>Redis's users put the last dump on a machine that replaces a lost one. Without this field, a first member would begin a second cluster from it. PERSISTED:
/// <code>
/// FA | string "kvnode-members" | string: the addresses, with blanks between them
/// </code></remarks>
internal static class MemberMark
{
    /// <summary>Redis writes fields of its own from this version on.</summary>
    private const int VersionMin = 7;

    public static byte[] Start { get; } = [0xFA, 14, .. "kvnode-members"u8];

    /// <returns>Empty for a single node.</returns>
    public static byte[] Encode(string[] members, RdbFormat format)
    {
        if (members.Length < 2 || format.Version < VersionMin)
        {
            return [];
        }

        using var field = new RespWriter();
        field.Raw(Start);
        RdbWriter.WriteString(field, Encoding.UTF8.GetBytes(string.Join(' ', members)));
        return field.Written.ToArray();
    }

    /// <returns>Empty: the file has no such field.</returns>
    public static string[] Read(string path)
    {
        var head = new byte[Limits.ExportHeadBytesMax];
        using var file = File.OpenRead(path);
        var bytes = head.AsSpan(0, file.ReadAtLeast(head, head.Length, throwOnEndOfStream: false));
        if (RdbFormat.Of(bytes) is null || !bytes[RdbFormat.HeadBytes..].StartsWith(Start))
        {
            return [];
        }

        var reader = new RdbReader(bytes[(RdbFormat.HeadBytes + Start.Length)..]);
        return reader.TryReadCount(out var length) && reader.TryReadBytes((int)length, out var text) ? Encoding.UTF8.GetString(text).Split(' ') : [];
    }
}
