using System.Globalization;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Clients;

/// <summary>The connection of a client that has said MONITOR.</summary>
internal interface IMonitor
{
    /// <summary>Sends a line. A client that does not take them is cut off. Any thread; must not block.</summary>
    void Push(ReadOnlySpan<byte> line);
}

/// <summary>A command whose line comes later: a script's right before the lines of its commands, and EXEC's after those of its transaction.</summary>
internal sealed record UnshownCommand(byte[] Words, bool IsScript);

/// <summary>Shows the commands of this node's clients to those that have said MONITOR.</summary>
/// <remarks>Any thread. All monitors get the lines in one order.</remarks>
internal sealed class Monitors
{
    /// <summary>Longer arguments are cut: a line must not cost more than its command.</summary>
    private const int ArgumentBytesMax = 4096;
    private const int ArgumentsMax = 1024;

    private static ReadOnlySpan<byte> HexDigits => "0123456789abcdef"u8;

    private readonly Lock _lock = new();
    private IMonitor[] _all = [];

    public bool Any => Volatile.Read(ref _all).Length > 0;

    public void Add(IMonitor monitor)
    {
        lock (_lock)
        {
            Volatile.Write(ref _all, [.. _all, monitor]);
        }
    }

    public void Remove(IMonitor monitor)
    {
        lock (_lock)
        {
            Volatile.Write(ref _all, Array.FindAll(_all, each => !ReferenceEquals(each, monitor)));
        }
    }

    /// <summary>The words of a command as a line shows them.</summary>
    public static byte[] Describe(CommandArgs args, Func<CommandArgs, int, bool>? isSecret)
    {
        using var text = new RespWriter();
        for (var i = 0; i < Math.Min(args.Count, ArgumentsMax); i++)
        {
            text.Raw(" \""u8);
            Quote(text, isSecret?.Invoke(args, i) == true ? CommandLog.Redacted : args[i]);
            text.Raw("\""u8);
        }

        return text.Written.ToArray();
    }

    /// <param name="words">From <see cref="Describe"/>.</param>
    public void Show(ClientInfo client, ReadOnlySpan<byte> words) => Show(client.Database, client.RemoteAddress, words);

    /// <summary>Shows the client's <see cref="ClientInfo.Unshown"/> command, if it has one.</summary>
    public void ShowLate(ClientInfo client)
    {
        if (client.Unshown is { } command)
        {
            client.Unshown = null;
            Show(client, command.Words);
        }
    }

    /// <param name="origin">A client's address, or <c>lua</c>.</param>
    /// <param name="words">From <see cref="Describe"/>.</param>
    public void Show(int database, string origin, ReadOnlySpan<byte> words)
    {
        lock (_lock)
        {
            var microseconds = (DateTime.UtcNow - DateTime.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
            var (seconds, rest) = Math.DivRem(microseconds, 1_000_000);
            var head = string.Create(CultureInfo.InvariantCulture, $"+{seconds}.{rest:D6} [{database} {origin}]");
            byte[] line = [.. Encoding.UTF8.GetBytes(head), .. words, .. "\r\n"u8];
            foreach (var monitor in _all)
            {
                monitor.Push(line);
            }
        }
    }

    /// <summary>Writes the beginning of a word with the escapes of redis-cli, and without quotes around it.</summary>
    public static void Quote(RespWriter text, ReadOnlySpan<byte> word, int bytesMax = ArgumentBytesMax)
    {
        foreach (var letter in word[..Math.Min(word.Length, bytesMax)])
        {
            switch (letter)
            {
                case (byte)'\\' or (byte)'"':
                    text.Raw([(byte)'\\', letter]);
                    break;
                case >= (byte)' ' and <= (byte)'~':
                    text.Raw([letter]);
                    break;
                case 7 or 8 or 9 or 10 or 13:
                    text.Raw([(byte)'\\', "abtn..r"u8[letter - 7]]);
                    break;
                default:
                    text.Raw([(byte)'\\', (byte)'x', HexDigits[letter >> 4], HexDigits[letter & 15]]);
                    break;
            }
        }

        if (word.Length > bytesMax)
        {
            text.Raw(RespError.Compose("... ("u8, word.Length - bytesMax, " more bytes)"u8));
        }
    }
}
