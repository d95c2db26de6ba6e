using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>
/// Brings what a source has sent into the log: transactions that count only if nothing else has changed the cluster's position in the stream. So
/// nothing is stored twice, and a leader that has been replaced cannot store anything.
/// </summary>
internal sealed class SourceLog(IFeatureHost host) : IDisposable
{
    // With the header of the transaction.
    private const int PositionBytesMax = 1024;

    private readonly RespWriter _commands = new() { BytesMax = int.MaxValue };
    private readonly Queue<(Outcome Outcome, Task<byte[]> LastPart)> _open = new();
    private int _count;
    private int _database;

    /// <summary>The position as the log has it, with everything that this has sent.</summary>
    public required Source Position { get; set; }

    /// <summary>Hears of values and writes that the log has refused. Null: the first one ends the connection.</summary>
    public SkippedData? Skipped { get; init; }

    public int Bytes => _commands.Length;

    /// <summary>The members have memory for a value, a command or a transaction of this length, with the others that share its entry.</summary>
    public int WriteBytesMax => (int)Math.Clamp(
        host.WriteMemory.CommandBytes - TransferLimits.SourceEntryBytes - CommandLimits.KeyBytesMax - PositionBytesMax, TransferLimits.SourceEntryBytes, Array.MaxLength);

    /// <returns>Null: the cluster has this database.</returns>
    public string? ProblemOf(int database) =>
        database < host.State.Databases ? null : $"it has keys in database {database}, and here are {host.State.Databases}: --databases gives more";

    public void Dispose() => _commands.Dispose();

    /// <summary>Forgets the commands that were added and not sent.</summary>
    public void Discard()
    {
        _commands.Reset();
        (_count, _database) = (0, 0);
    }

    /// <summary>Adds a command that was read whole.</summary>
    public void Add(int database, ReadOnlySpan<byte> raw)
    {
        Select(database);
        _commands.Raw(raw);
    }

    /// <summary>Adds a command. So many calls of <see cref="Word"/> follow.</summary>
    public void Begin(int database, int words)
    {
        Select(database);
        _commands.ArrayHeader(words);
    }

    public void Word(ReadOnlySpan<byte> word) => _commands.Bulk(word);

    private void Select(int database)
    {
        if (database != _database)
        {
            _commands.Select(database);
            _database = database;
        }

        _count++;
    }

    /// <summary>Stores what was added, and the position that it leads to. Waits until a majority has it.</summary>
    public void Commit(Source position)
    {
        // A long transaction has an entry of its own, and its order among others is not certain.
        WaitUntil(open: 0);
        Send(position);
        Position = position with { Revision = Take() };
    }

    /// <summary>Stores what was added, without a new position. It does not wait unless many transactions are on their way.</summary>
    public void Send()
    {
        if (_commands.Length >= CommandLimits.LargeCommandBytes - PositionBytesMax)
        {
            Commit(Position);
            return;
        }

        Send(Position);
        WaitUntil(TransferLimits.SourceEntriesMax);
    }

    private void WaitUntil(int open)
    {
        while (_open.Count > open)
        {
            _ = Take();
        }
    }

    /// <summary>Waits for the oldest transaction.</summary>
    /// <returns>The revision of the position.</returns>
    /// <exception cref="SourceException">The log has not taken it, or not all of it.</exception>
    private long Take()
    {
        var (outcome, lastPart) = _open.Dequeue();
        var revision = outcome.End(lastPart.GetAwaiter().GetResult());
        foreach (var refusal in outcome.Refusals)
        {
            if (Skipped is null)
            {
                // The log has forgotten the cluster's position, so the next connection begins with a full sync.
                throw new SourceException(refusal);
            }

            Skipped.Add(refusal);
        }

        return revision;
    }

    private void Send(Source position)
    {
        using var watch = new RespWriter();
        TransactionHeader.WriteWatch(watch, KeyspaceView.SystemDatabase, SourceState.Key, Position.Revision);
        using var transaction = new RespWriter { BytesMax = int.MaxValue };
        var countAt = TransactionHeader.Write(transaction, watchedKeys: 1, watch.Written);
        transaction.Command(Skipped is null ? ["SOURCE"u8.ToArray(), position.Text] : ["SOURCE"u8.ToArray(), position.Text, "SKIP"u8.ToArray()]);
        transaction.Raw(_commands.Written);
        var raw = transaction.Written.ToArray();
        TransactionHeader.WriteCount(raw.AsSpan(countAt), _count + 1);
        Discard();

        var outcome = new Outcome(raw);
        _open.Enqueue((outcome, host.ProposeAsync(raw, isLong: true, outcome.TakePart)));
    }

    /// <summary>The reply to one transaction.</summary>
    /// <param name="raw">The transaction.</param>
    private sealed class Outcome(byte[] raw)
    {
        // The revision stands at the beginning.
        private const int BytesKept = 256;

        private string? _beginning;
        private ArgRange[] _ranges = [];

        // The commands behind the header that have their replies, and the position of the next one.
        private int _replies;
        private int _named = -1;
        private int _at;

        /// <summary>Complete after <see cref="End"/>.</summary>
        public List<string> Refusals { get; } = [];

        public void TakePart(ReadOnlySpan<byte> replies)
        {
            if (_beginning is null)
            {
                _beginning = Encoding.Latin1.GetString(replies[..Math.Min(replies.Length, BytesKept)]);
                var reader = new ReplyReader(replies);
                // Anything but an array says that the log has not taken the transaction.
                replies = reader.ReadArray() > 0 ? reader.Rest : [];
            }

            for (; !replies.IsEmpty; _replies++)
            {
                var reply = replies[..ReplyReader.LengthOfFirst(replies)];
                replies = replies[reply.Length..];
                if (reply[0] == (byte)'-')
                {
                    NoteRefusal(reply);
                }
            }
        }

        /// <returns>The revision of the position.</returns>
        /// <exception cref="SourceException">The log has not taken it.</exception>
        public long End(ReadOnlySpan<byte> lastPart)
        {
            TakePart(lastPart);
            var reply = _beginning!;
            var lines = reply.Split("\r\n");
            return lines.Length > 1 && lines[1] is [':', .. var revision] && long.TryParse(revision, out var number)
                ? number
                : throw new SourceException(reply[0] == '-' ? lines[0][1..] : "another node leads, or the source has changed");
        }

        private void NoteRefusal(ReadOnlySpan<byte> reply)
        {
            var text = Encoding.UTF8.GetString(reply[1..^2]);
            text = text.StartsWith("ERR ", StringComparison.Ordinal) ? text[4..] : text;
            var name = NameOf(_replies);
            Refusals.Add(name == "LOAD" ? text : $"it has written what KvNode refuses ({name}): {text}");
        }

        /// <summary>The name of the command that has got this reply. No earlier one is asked for later.</summary>
        private string NameOf(int reply)
        {
            while (true)
            {
                var isWhole = CommandReader.TryParse(raw.AsSpan(_at), ref _ranges, out var args, out var length);
                Invariant.Check(isWhole, "a transaction consists of whole commands");
                _at += length;
                if (args[0].SequenceEqual("SELECT"u8))
                {
                    // It has no reply of its own.
                    continue;
                }

                if (_named++ == reply)
                {
                    return Encoding.Latin1.GetString(args[0]).ToUpperInvariant();
                }
            }
        }
    }
}

/// <summary>A command or a transaction of the source is beyond <see cref="SourceLog.WriteBytesMax"/>.</summary>
internal sealed class LongWriteException(long bytesMax) : IOException($"it has sent a command or a transaction that is longer than {MemoryBound.Describe(bytesMax)}");

/// <summary>The cluster cannot go on with its source now.</summary>
internal sealed class SourceException(string message) : Exception(message)
{
    /// <summary>Says why a connection with another server has ended.</summary>
    /// <remarks>Any exception may end one: the bytes come from outside, and the next leader would get the same ones.</remarks>
    public static string TextOf(Exception e) => e is IOException or RdbFormatException or SourceException or ObjectDisposedException
        ? e.Message
        : $"a defect of kvnode, please report it: {e}".ReplaceLineEndings(" ");
}
