using System.Text;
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
    /// <param name="note">See <see cref="Entry.With"/>.</param>
    public void Offer(CommandArgs args, Func<CommandArgs, int, bool>? isSecret, long amount, in CommandSource source, byte[]? note = null)
    {
        if (Takes(Math.Max(amount, 0)))
        {
            var entry = Entry.Of(args, isSecret, amount, source);
            Add(note is null ? entry : entry.With(note));
        }
    }

    /// <summary>Gives the entry its id.</summary>
    public void Add(Entry entry)
    {
        lock (_lock)
        {
            _newestFirst.AddFirst(entry with { Id = ++_lastId });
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

    /// <param name="TimeMs">Since 1970.</param>
    /// <param name="Amount">Microseconds, or bytes.</param>
    public sealed record Entry(long Id, long TimeMs, long Amount, byte[][] Words, CommandSource Source)
    {
        private const int FieldsBeforeWords = 7;

        /// <param name="isSecret">Finds the passwords among the arguments; null: there are none.</param>
        public static Entry Of(CommandArgs args, Func<CommandArgs, int, bool>? isSecret, long amount, in CommandSource source) =>
            new(Id: 0, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), amount, CopyWords(args, isSecret), source);

        public static Entry Decode(byte[] encoded)
        {
            var fields = CommandReader.Parse(encoded).CopyFrom(0);
            var source = new CommandSource(Text(3), Text(4), Text(5), Text(6));
            return new Entry(Number(0), Number(1), Number(2), fields[FieldsBeforeWords..], source);

            long Number(int at) => BitConverter.ToInt64(fields[at]);
            string Text(int at) => Encoding.UTF8.GetString(fields[at]);
        }

        /// <param name="note">A last word after the arguments, which says why the command took long, or who has sent it.</param>
        public Entry With(byte[] note) => this with { Words = [.. Words, note] };

        /// <summary>ON THE WIRE: an array of strings, with three little-endian numbers, the four texts of the source, and the words.</summary>
        public byte[] Encode()
        {
            long[] numbers = [Id, TimeMs, Amount];
            string[] texts = [Source.Address, Source.Name, Source.User, Source.Node];
            return CommandArgs.Encode([.. numbers.Select(BitConverter.GetBytes), .. texts.Select(Encoding.UTF8.GetBytes), .. Words]);
        }
    }
}

/// <summary>The sender of a command in a <see cref="CommandLog"/>.</summary>
/// <param name="Address">Of the client.</param>
/// <param name="Name">Of its connection.</param>
/// <param name="User">One character for each byte.</param>
/// <param name="Node">The address of the member that has taken the command; empty: this one.</param>
internal readonly record struct CommandSource(string Address, string Name, string User, string Node = "")
{
    public const string NoAddress = "?:0";
}
