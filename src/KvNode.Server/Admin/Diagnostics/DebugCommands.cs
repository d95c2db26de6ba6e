using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>Commands for people who look for a fault.</summary>
internal static class DebugCommands
{
    /// <summary>Bytes around a string in a payload of DUMP: type, version, checksum.</summary>
    private const int DumpFrameBytes = 11;

    private const int SleepSecondsMax = 24 * 3600;

    private const CommandFlags Anytime = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("MONITOR", 1, Anytime | CommandFlags.NoMulti, "server", "Shows this connection every command of this node's clients.", Monitor)
        {
            IsAfterWrites = true,
            HiddenFlags = CommandFlags.NoMulti,
            Reach = new() { HasAllDatabases = true },
            Routing = new() { Crossing = Crossing.Connection },
        },
        new AsyncCommand("DEBUG", -2, KeySpec.None, Anytime, "server", "Helps to test clients. --enable-debug-command allows it.", DebugAsync)
        {
            Syntax = "subcommand [arg [arg ...]]",
            Complexity = "Depends on subcommand.",
        },
        new ReadCommand("LOLWUT", -1, KeySpec.None, CommandFlags.Fast | CommandFlags.NoScript, "server", "Says which program answers.", Lolwut)
        {
            // Nodes of two versions would store different texts.
            HiddenFlags = CommandFlags.NoScript,
            Syntax = "[VERSION version]",
            Since = "5.0.0",
        },
    ];

    private static void Monitor(ref LocalContext cx)
    {
        cx.Client.Monitor();
        cx.Reply.Ok();
    }

    private static void Lolwut(ref ReadContext cx) =>
        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes($"Redis ver. {ClusterSettings.ReportedVersionIn(cx.Db)}, as KvNode {ProductVersion.KvNode} speaks it\n"));

    private static async ValueTask DebugAsync(AsyncContext cx)
    {
        var name = cx.Args[1];
        if (!cx.Control.IsDebugAllowed)
        {
            cx.Reply.Error("ERR DEBUG command not allowed. Start the node with --enable-debug-command to allow it."u8);
        }
        else if (Ascii.EqualsIgnoreCase(name, "SLEEP"u8) && cx.Args.Length == 3)
        {
            _ = double.TryParse(cx.Args[2], NumberStyles.Float, CultureInfo.InvariantCulture, out var seconds);
            await Task.Delay(TimeSpan.FromSeconds(Math.Clamp(double.IsNaN(seconds) ? 0 : seconds, 0, SleepSecondsMax)), cx.Gone);
            cx.Reply.Ok();
        }
        else if (Ascii.EqualsIgnoreCase(name, "OBJECT"u8) && cx.Args.Length == 3)
        {
            await DescribeAsync(cx, cx.Args[2]);
        }
        else if (Ascii.EqualsIgnoreCase(name, "HELP"u8) && cx.Args.Length == 2)
        {
            CommandHelp.Write(cx.Reply, "DEBUG",
            [
                ("OBJECT key", "Shows the encoding and the serialized length of a value."),
                ("SLEEP seconds", "Answers after that time. Other clients do not wait."),
                ("HELP", "Prints this help."),
            ]);
        }
        else
        {
            RespError.WrongSubcommandArity(cx.Reply, "DEBUG"u8, name);
        }
    }

    private static async ValueTask DescribeAsync(AsyncContext cx, byte[] key)
    {
        var encoding = await cx.RunAsync("OBJECT"u8.ToArray(), "ENCODING"u8.ToArray(), key);
        var dump = await cx.RunAsync("DUMP"u8.ToArray(), key);
        if (encoding[0] != (byte)'$' || dump[0] != (byte)'$' || encoding[1] == (byte)'-' || dump[1] == (byte)'-')
        {
            cx.Reply.Error(RespError.NoSuchKey);
            return;
        }

        cx.Reply.SimpleString(Encoding.ASCII.GetBytes(string.Create(
            CultureInfo.InvariantCulture,
            $"Value at:0x0 refcount:1 encoding:{ReplyReader.TextOf(encoding)} "
            + $"serializedlength:{new ReplyReader(dump).ReadText().Length - DumpFrameBytes} lru:0 lru_seconds_idle:0")));
    }
}
