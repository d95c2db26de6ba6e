using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Reads a string, a list, a set, a hash, a sorted set or JSON by commands, a page at a time. An element that has a name may come twice.</summary>
/// <param name="type">As TYPE says it.</param>
internal sealed class ValuePages(ScannedServer server, string key, string type)
{
    /// <summary>The elements of a first page. Nothing is known of their size yet.</summary>
    public const int FirstCount = 16;

    /// <summary>The type of a JSON document, which is one page.</summary>
    public const string Json = "ReJSON-RL";

    private string _cursor = "0";
    private long _offset;
    private int _count = FirstCount;

    public bool IsAtEnd { get; private set; }

    public static bool Reads(string type) => type is "string" or "list" or "set" or "hash" or "zset" or Json;

    /// <returns>Null: the type is none of Redis 7.0's.</returns>
    public static string? LengthCommandOf(string type) => type switch
    {
        "string" => "STRLEN",
        "list" => "LLEN",
        "set" => "SCARD",
        "hash" => "HLEN",
        "zset" => "ZCARD",
        "stream" => "XLEN",
        _ => null,
    };

    /// <summary>The elements to ask for after a page, so that the next one has about <see cref="TransferLimits.ScanValueBytes"/>.</summary>
    public static int CountAfter(int count, ServerReply page) =>
        (int)Math.Clamp((long)count * TransferLimits.ScanValueBytes / (1 + BytesOf(page)), 1, Math.Min(8 * count, TransferLimits.ScanPageElements));

    /// <returns>A piece of a string; elements; or names with their values or scores by turns. A page may be empty before the end.</returns>
    public async Task<string[]> ReadAsync()
    {
        if (type == Json)
        {
            IsAtEnd = true;
            return await server.AskAsync(key, "JSON.GET", key) is { IsNull: false } document ? [document.ToString()] : [];
        }

        if (type == "string")
        {
            var piece = (await server.AskAsync(key, "GETRANGE", key, $"{_offset}", $"{_offset + TransferLimits.ScanValueBytes - 1}")).ToString();
            (_offset, IsAtEnd) = (_offset + piece.Length, piece.Length < TransferLimits.ScanValueBytes);
            return [piece];
        }

        ServerReply page;
        if (type == "list")
        {
            page = await server.AskAsync(key, "LRANGE", key, $"{_offset}", $"{_offset + _count - 1}");
            (_offset, IsAtEnd) = (_offset + page.Items.Length, page.Items.Length < _count);
        }
        else
        {
            var reply = await server.AskAsync(key, type switch { "set" => "SSCAN", "hash" => "HSCAN", _ => "ZSCAN" }, key, _cursor, "COUNT", $"{_count}");
            (_cursor, page) = reply.Items is [var next, var found] ? (next.ToString(), found) : throw new KeyRefusedException($"{server} gives no cursor");
            IsAtEnd = _cursor == "0";
        }

        _count = CountAfter(_count, page);
        return Array.ConvertAll(page.Items, static element => element.ToString());
    }

    private static long BytesOf(ServerReply reply) => (reply.Text?.Length ?? 0) + reply.Items.Sum(BytesOf);
}
