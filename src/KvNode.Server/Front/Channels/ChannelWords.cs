using System.Globalization;
using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The names of the <see cref="ChannelCommands"/>, and the words of their arguments and replies. ON THE WIRE.</summary>
internal static class ChannelWords
{
    public const string Login = "FRONT.LOGIN";
    public const string Select = "FRONT.SELECT";
    public const string CatchUp = "FRONT.CATCHUP";
    public const string Resume = "FRONT.RESUME";
    public const string Multi = "FRONT.MULTI";
    public const string Unwatch = "FRONT.UNWATCH";
    public const string Watch = "FRONT.WATCH";
    public const string Check = "FRONT.CHECK";
    public const string List = "FRONT.LIST";
    public const string Seek = "FRONT.SEEK";
    public const string Tell = "FRONT.TELL";
    public const string Cursor = "FRONT.CURSOR";
    public const string Script = "FRONT.SCRIPT";
    public const string Keep = "FRONT.KEEP";
    public const string State = "FRONT.STATE";
    public const string Counts = "FRONT.COUNTS";
    public const string Namespaces = "FRONT.NAMESPACES";
    public const string Outcomes = "FRONT.OUTCOMES";
    public const string Mark = "FRONT.MARK";
    public const string Missed = "FRONT.MISSED";
    public const string Invalidate = "FRONT.INVALIDATE";

    /// <summary>The words behind <see cref="State"/>.</summary>
    public const string Users = "users";
    public const string Rules = "rules";
    public const string Functions = "functions";
    public const string Settings = "settings";

    /// <summary>The beginning of the error of <see cref="Login"/>.</summary>
    public static ReadOnlySpan<byte> LoginRefused => "-NOPERM Another shard does not accept the login"u8;

    public static byte[] ResumeCommand { get; } = Encode(Resume);

    public static byte[] MultiCommand { get; } = Encode(Multi);

    public static byte[] UnwatchCommand { get; } = Encode(Unwatch);

    /// <summary>Begins a probe of the slots alone.</summary>
    public static byte[] WatchSlotsCommand { get; } = Encode(Watch);

    public static byte[] CheckCommand { get; } = Encode(Check);

    public static byte[] Encode(string name, params ReadOnlySpan<byte[]> arguments) => CommandArgs.Encode([Of(name), .. arguments]);

    public static byte[] Of(string text) => Encoding.Latin1.GetBytes(text);

    public static byte[] Of(ulong number) => Of(number.ToString(CultureInfo.InvariantCulture));

    public static ulong NumberIn(ReadOnlySpan<byte> word) => ulong.Parse(word, CultureInfo.InvariantCulture);

    public static bool IsString(ReadOnlySpan<byte> reply) => reply is [(byte)'$', not (byte)'-', ..];

    public static void WriteStrings(RespWriter reply, byte[][]? strings)
    {
        if (strings is null)
        {
            reply.NullArray();
        }
        else
        {
            reply.Bulks(strings);
        }
    }
}
