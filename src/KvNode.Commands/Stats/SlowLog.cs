namespace KvNode.Commands.Stats;

/// <summary>The newest commands that took long to run on this node. The time that a write waits for the log does not count.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class SlowLog
{
    private const int ArgumentsMax = 32;
    private const int ArgumentBytesMax = 128;

    private readonly Lock _lock = new();
    private readonly LinkedList<Entry> _newestFirst = new();
    private long _lastId = -1;
    private long _lengthMax = 128;

    /// <summary>Commands that take at least so long are noted; below 0 none.</summary>
    public long MicrosecondsMin { get; set; } = 10_000;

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

    /// <summary>Notes a command if it took long enough.</summary>
    public void Offer(CommandSpec command, CommandArgs args, long microseconds, ClientInfo client)
    {
        if (MicrosecondsMin < 0 || microseconds < MicrosecondsMin || command.Flags.HasFlag(CommandFlags.SkipSlowLog))
        {
            return;
        }

        var words = CopyWords(command, args);
        lock (_lock)
        {
            var time = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
            _newestFirst.AddFirst(new Entry(++_lastId, time, microseconds, words, client.RemoteAddress, client.Name));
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

    // Under the lock.
    private void Shorten()
    {
        while (_newestFirst.Count > _lengthMax)
        {
            _newestFirst.RemoveLast();
        }
    }

    private static byte[][] CopyWords(CommandSpec command, CommandArgs args)
    {
        var words = new byte[Math.Min(args.Count, ArgumentsMax)][];
        for (var i = 0; i < words.Length; i++)
        {
            words[i] = i == ArgumentsMax - 1 && args.Count > ArgumentsMax
                ? RespError.Compose("... ("u8, args.Count - ArgumentsMax + 1, " more arguments)"u8)
                : SecretWords.Holds(command, args, i) ? SecretWords.Shown.ToArray()
                : args[i].Length > ArgumentBytesMax
                    ? [.. args[i][..ArgumentBytesMax], .. RespError.Compose("... ("u8, args[i].Length - ArgumentBytesMax, " more bytes)"u8)]
                    : args[i].ToArray();
        }

        return words;
    }

    /// <param name="Time">Seconds since 1970.</param>
    public sealed record Entry(long Id, long Time, long Microseconds, byte[][] Words, string Address, string Name);
}
