using System.Text;

namespace KvNode.Testing;

/// <summary>The reply of HOTKEYS GET.</summary>
public sealed record HotKeyResult(RespValue Map)
{
    public bool IsActive => Map.Field("tracking-active")!.Integer == 1;

    public string[] Missing => Map.Field("missing-members")?.Texts() ?? [];

    /// <summary>The names have a character for each byte.</summary>
    public (string Key, long Amount)[] ByBytes => List("by-net-bytes");

    /// <inheritdoc cref="ByBytes"/>
    public (string Key, long Amount)[] ByTime => List("by-cpu-time-us");

    public static HotKeyResult At(RespClient client) => new(client.Call("HOTKEYS", "GET")[0]);

    /// <summary>Runs a command.</summary>
    /// <returns>The bytes of its request and its reply.</returns>
    public static long Measure(RespClient client, params RespArgument[] words)
    {
        client.Send(words);
        client.Flush();
        return RequestBytes(words) + client.ReadRaw().Length;
    }

    public static long RequestBytes(params RespArgument[] words) =>
        $"*{words.Length}\r\n".Length + words.Sum(static word => $"${word.Span.Length}\r\n\r\n".Length + word.Span.Length);

    private (string Key, long Amount)[] List(string name) =>
        [.. Map.Field(name)!.Items!.Chunk(2).Select(static pair => (Encoding.Latin1.GetString(pair[0].Bytes!), pair[1].Integer))];
}
