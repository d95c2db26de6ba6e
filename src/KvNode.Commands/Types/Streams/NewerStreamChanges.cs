using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The changes of a stream that only Redis 8 has commands for.</summary>
/// <remarks>An unknown command would make an older replica drop its whole transaction. So a script tries the command, and ignores the error.</remarks>
internal static class NewerStreamChanges
{
    private static ReadOnlySpan<byte> TryScript => "redis.pcall(ARGV[1],KEYS[1],unpack(ARGV,2))"u8;

    // An older server gives the entry to a consumer with an empty name, and any other consumer can claim it at once.
    private static ReadOnlySpan<byte> ReleaseScript =>
        "local k,g,i,n=KEYS[1],unpack(ARGV) if type(redis.pcall('XNACK',k,g,'FAIL','IDS',1,i,'RETRYCOUNT',n,'FORCE'))=='table' then "u8
        + "redis.call('XCLAIM',k,g,'',0,i,'TIME',0,'RETRYCOUNT',n,'FORCE','JUSTID') end"u8;

    /// <summary>Whether a command is one of these scripts. It writes only to its one key.</summary>
    public static bool IsOne(CommandArgs args) => args.Count is >= 7 and <= 9 && args[0].SequenceEqual("EVAL"u8) && args[2] is [(byte)'1']
        && (args[1].SequenceEqual(ReleaseScript)
            || (args[1].SequenceEqual(TryScript) && (args[4].SequenceEqual("XCFGSET"u8) || args[4].SequenceEqual("XIDMPRECORD"u8))));

    /// <summary>The command that such a script runs.</summary>
    public static byte[] CommandOf(CommandArgs script)
    {
        var words = script.CopyFrom(3);
        if (script[1].SequenceEqual(TryScript))
        {
            return CommandArgs.Encode([words[1], words[0], .. words[2..]]);
        }

        return CommandArgs.Encode([[.. "XNACK"u8], words[0], words[1], [.. "FAIL"u8], [.. "IDS"u8], [.. "1"u8], words[2], [.. "RETRYCOUNT"u8], words[3], [.. "FORCE"u8]]);
    }

    /// <summary>An entry is pending without a consumer.</summary>
    public static void Release(this ICommandSink sink, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, StreamId id, long deliveries)
    {
        if (Begin(sink, ReleaseScript, key, arguments: 3, group.Length) is { } command)
        {
            command.Bulk(group);
            StreamIds.Write(command, id);
            command.Bulk(deliveries);
        }
    }

    public static void Configure(this ICommandSink sink, ReadOnlySpan<byte> key, long durationSeconds, long messagesMax)
    {
        if (Begin(sink, TryScript, key, arguments: 5) is { } command)
        {
            command.Pair("XCFGSET"u8, "IDMP-DURATION"u8);
            command.Bulk(durationSeconds);
            command.Bulk("IDMP-MAXSIZE"u8);
            command.Bulk(messagesMax);
        }
    }

    /// <summary>An entry is a producer's message. The other server remembers that only if it has the entry.</summary>
    public static void AddMessage(this ICommandSink sink, ReadOnlySpan<byte> key, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, StreamId entry)
    {
        if (Begin(sink, TryScript, key, arguments: 4, (long)producer.Length + message.Length) is { } command)
        {
            command.Bulk("XIDMPRECORD"u8);
            command.Pair(producer, message);
            StreamIds.Write(command, entry);
        }
    }

    private static RespWriter? Begin(ICommandSink sink, ReadOnlySpan<byte> script, ReadOnlySpan<byte> key, int arguments, long bytes = 0)
    {
        var command = sink.Begin("EVAL"u8, 3 + arguments, bytes);
        command?.Bulk(script);
        command?.Pair("1"u8, key);
        return command;
    }
}
