using System.Buffers.Text;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>How a command waits when there is nothing for it yet. It then answers a null at the top of its reply.</summary>
/// <remarks>In a transaction and in a script it does not wait, and that null is its answer.</remarks>
/// <param name="kind">Values of other types are nothing to wait for: the command answers at once.</param>
/// <param name="tryReadTime">See <see cref="TryReadTime"/>.</param>
/// <param name="count">See <see cref="Count"/>.</param>
internal sealed class WaitRule(ValueKind kind, WaitTime tryReadTime, ServedCount count)
{
    /// <summary>The type of value that it waits for.</summary>
    public ValueKind Kind { get; } = kind;

    /// <summary>Says how long the command waits, in milliseconds; 0 for ever. False: it does not wait, or its arguments are wrong.</summary>
    public WaitTime TryReadTime { get; } = tryReadTime;

    /// <summary>So many clients find something at a key. It must say 0 where the command would answer a null.</summary>
    public ServedCount Count { get; } = count;

    /// <summary>The write runs before it waits, whatever its keys hold: it may have errors to answer. A read always does.</summary>
    public bool TriesFirst { get; init; }

    /// <summary>Whether the write keeps what it takes, as BLMOVE does in its target. Only such a write may follow a push into the log before
    /// the push is committed. The disks may stall in between, and the client may give up: BLPOP would then take a job that nobody gets.
    /// Null: it never does.</summary>
    public Func<byte[][], bool>? LosesNothing { get; init; }

    /// <summary>For a read: the command with only the key of this number. <see cref="Count"/> is asked with that for each client, whatever the key holds.</summary>
    public Func<byte[][], int, byte[][]>? ReadOfKey { get; init; }

    /// <summary>For such a rule: whether a client may have an answer at this absent key. Null: none has.</summary>
    public Func<KeyspaceView, ReadOnlySpan<byte>, bool>? AnswersWithoutKey { get; init; }

    /// <summary>Tells clients apart that wait at one key for different things. The clients of one queue share what <see cref="Count"/>
    /// says, and the whole command runs. Null: all clients are in one.</summary>
    public Func<byte[][], string>? Queue { get; init; }

    /// <summary>The command has an error to answer when a key goes, or gets another type.</summary>
    public bool EndsWithKey { get; init; }

    /// <summary>For a rule with a <see cref="Queue"/>: the time at which its clients find something although nobody writes; <see cref="long.MaxValue"/>
    /// for never. <see cref="Count"/> counts that once the view's clock is there.</summary>
    public Func<KeyspaceView, ReadOnlySpan<byte>, byte[][], long>? DueAtMs { get; init; }

    /// <summary>Replaces words of a read that mean the present moment, before it waits. Null: there are none.</summary>
    public Func<byte[][], KeyspaceView, byte[][]>? Fix { get; init; }

    /// <summary>For a read that answers with what there is: the short read that runs in its place when the time is over, or when its key goes.
    /// Null: the client gets the null, and waits on without the key.</summary>
    public Func<byte[][], byte[][]>? LastRead { get; init; }

    /// <summary>The command takes elements, and all its clients at one key compete for the same ones. <see cref="Count"/> then needs no arguments.</summary>
    public bool IsOfPop => Queue is null && ReadOfKey is null && !TriesFirst;

    /// <summary>Its clients must hear when a key goes.</summary>
    public bool WatchesLoss => EndsWithKey || LastRead is not null;

    /// <summary>The last argument is a time in seconds.</summary>
    public static WaitTime SecondsAtEnd { get; } = static (args, out time) => TryReadSeconds(args[^1], reply: null, out time);

    /// <summary>The first argument is a time in seconds.</summary>
    public static WaitTime SecondsAtStart { get; } = static (args, out time) => TryReadSeconds(args[1], reply: null, out time);

    /// <summary>Reads a time in seconds, as BLPOP has it. False after the error.</summary>
    public static bool TryReadSeconds(ReadOnlySpan<byte> text, RespWriter? reply, out long milliseconds)
    {
        milliseconds = 0;
        var error = "ERR timeout is not a float or out of range"u8;
        if (Utf8Parser.TryParse(text, out double seconds, out var read) && read == text.Length && double.IsFinite(seconds))
        {
            var exact = Math.Ceiling(seconds * 1000);
            if (exact is >= 0 and < long.MaxValue)
            {
                milliseconds = (long)exact;
                return true;
            }

            error = seconds < 0 ? "ERR timeout is negative"u8 : "ERR timeout is out of range"u8;
        }

        reply?.Error(error);
        return false;
    }
}

internal delegate bool WaitTime(CommandArgs args, out long milliseconds);

internal delegate long ServedCount(KeyspaceView view, ReadOnlySpan<byte> key, byte[][] args);
