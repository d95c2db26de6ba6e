using KvNode.Protocol.Resp;

namespace KvNode.Commands.Stats;

/// <summary>The newest commands on this node that took long to run, or had a large request or reply.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class CommandLog
{
    private const int ArgumentsMax = 32;
    private const int ArgumentBytesMax = 128;

    private readonly Lock _lock = new();
    private readonly LinkedList<Entry> _newestFirst = new();
    private long _lastId = -1;
    private long _lengthMax = 128;

    /// <summary>Stands in the place of a password.</summary>
    public static ReadOnlySpan<byte> Redacted => "(redacted)"u8;

    /// <summary>Commands with at least so many microseconds, or bytes, are noted; below 0 none.</summary>
    public long Threshold { get; set; } = 10_000;

    public long LengthMax
    {
        get => _lengthMax;
        set
        {
            lock (_lock)
            {
                _lengthMax = value;
                Shorten();
            }
        }
    }

    public int Length
    {
        get
        {
            lock (_lock)
            {
                return _newestFirst.Count;
            }
        }
    }

    /// <summary>As an unsigned number, a threshold below 0 is beyond every amount.</summary>
    public bool Takes(long amount) => (ulong)amount >= (ulong)Threshold;

    /// <summary>Notes a command if it reaches the threshold.</summary>
    /// <param name="isSecret">Finds the passwords among the arguments; null: there are none.</param>
    /// <param name="note">A last word behind the arguments, which says why the command took long.</param>
    public void Offer(CommandArgs args, Func<CommandArgs, int, bool>? isSecret, long amount, string clientAddress, string clientName, byte[]? note = null)
    {
        if (!Takes(Math.Max(amount, 0)))
        {
            return;
        }

        var words = note is null ? CopyWords(args, isSecret) : [.. CopyWords(args, isSecret), note];
        lock (_lock)
        {
            var time = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
            _newestFirst.AddFirst(new Entry(++_lastId, time, amount, words, clientAddress, clientName));
            Shorten();
        }
    }

    public Entry[] Newest(long count)
    {
        lock (_lock)
        {
            return [.. _newestFirst.Take((int)Math.Min(count, int.MaxValue))];
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _newestFirst.Clear();
        }
    }

    /// <summary>The beginning of a long word, and the length of its rest.</summary>
    public static byte[] Shortened(ReadOnlySpan<byte> kept, int droppedBytes) =>
        droppedBytes > 0 ? [.. kept, .. RespError.Compose("... ("u8, droppedBytes, " more bytes)"u8)] : kept.ToArray();

    // Under the lock.
    private void Shorten()
    {
        while (_newestFirst.Count > _lengthMax)
        {
            _newestFirst.RemoveLast();
        }
    }

    private static byte[][] CopyWords(CommandArgs args, Func<CommandArgs, int, bool>? isSecret)
    {
        var words = new byte[Math.Min(args.Count, ArgumentsMax)][];
        for (var i = 0; i < words.Length; i++)
        {
            words[i] = i == ArgumentsMax - 1 && args.Count > ArgumentsMax
                ? RespError.Compose("... ("u8, args.Count - ArgumentsMax + 1, " more arguments)"u8)
                : isSecret?.Invoke(args, i) == true ? Redacted.ToArray()
                : Shortened(args[i][..Math.Min(args[i].Length, ArgumentBytesMax)], droppedBytes: args[i].Length - ArgumentBytesMax);
        }

        return words;
    }

    /// <param name="Time">Seconds since 1970.</param>
    /// <param name="Amount">Microseconds, or bytes.</param>
    public sealed record Entry(long Id, long Time, long Amount, byte[][] Words, string Address, string Name);
}
