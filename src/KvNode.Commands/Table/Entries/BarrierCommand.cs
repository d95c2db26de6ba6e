namespace KvNode.Commands.Table.Entries;

/// <summary>A read of nothing, with which a node catches up or moves the state's clock. It names no key, so every shard runs it.</summary>
internal static class BarrierCommand
{
    public static CommandSpec[] OfNodes { get; } =
    [
        new ReadCommand("BARRIER", 1, KeySpec.None, CommandFlags.Fast | CommandFlags.NoScript, "server", "Returns 0 when a read may run.",
            static (ref ReadContext cx) => cx.Reply.Integer(0)),
    ];

    public static byte[] Name => "BARRIER"u8.ToArray();

    public static ReadOnlySpan<byte> Raw => "*1\r\n$7\r\nBARRIER\r\n"u8;
}
