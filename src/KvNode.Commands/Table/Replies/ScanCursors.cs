using System.Buffers.Text;
using System.Security.Cryptography;

namespace KvNode.Commands.Table.Replies;

/// <summary>The cursors of SCAN and HSCAN that this node gave out, and where each walk goes on.</summary>
/// <remarks><para>A cursor is below 2^53, so that every client's language holds it exactly: interruptions 3 bits, node 12, counter 38.</para>
/// <para>A walk whose cursor is lost begins anew: it sees some keys twice and misses none. The cursor counts how often that
/// happened. The walk ends with an error before it goes on for ever.</para>
/// <para>Any thread.</para></remarks>
/// <param name="first">The counter begins here; null: anywhere. A cursor from before a restart must not be taken for a new one.</param>
internal sealed class ScanCursors(ulong? first = null)
{
    private const int CounterBits = 38;
    private const int NodeBits = 12;
    private const int InterruptionsMax = 7;
    private const ulong CounterMask = (1UL << CounterBits) - 1;
    private const ulong NodeMask = (1UL << NodeBits) - 1;

    private readonly Lock _gate = new();

    // The last two cursors of each walk, and the earlier ones. They are apart, so that a long walk does not push out the other walks.
    private readonly Positions _latest = new(CommandLimits.ScanCursorsMax, CommandLimits.ScanCursorBytesMax);
    private readonly Positions _passed = new(CommandLimits.PassedCursorsMax, CommandLimits.PassedCursorBytesMax);

    private ulong _counter = first ?? BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    /// <summary>Asks where the walk of a cursor goes on, and for its <see cref="ScanProgress"/>.</summary>
    public static MemberQuestion Question { get; } = new("scan progress", ArgumentShape.Numbers(1), firstRelease: "1.3.0");

    /// <summary>The id of the node that gives them out.</summary>
    public ulong Node { get; set; }

    /// <summary>No cursor was given out or adopted. Only for a table that one thread has for itself.</summary>
    public bool IsUnused => _latest.Newest is null;

    /// <summary>Makes an unused table count from another number on.</summary>
    public void Restart(ulong counter) => _counter = counter;

    /// <param name="next">The first key or field that the walk has not seen.</param>
    /// <returns>False when this node does not know the cursor.</returns>
    public bool TryFind(ulong cursor, out byte[] next) => TryFind(cursor, out next, out _);

    /// <inheritdoc cref="TryFind(ulong, out byte[])"/>
    public bool TryFind(ulong cursor, out byte[] next, out ScanProgress progress)
    {
        (next, progress) = ([], default);
        if (cursor == 0)
        {
            return true;
        }

        lock (_gate)
        {
            if ((_latest.Find(cursor) ?? _passed.Find(cursor)) is not { } position)
            {
                return false;
            }

            (next, progress) = (position.CopyNext(), position.Progress);
            return true;
        }
    }

    /// <summary>The newest cursors with which a walk may go on, and where; so many at most.</summary>
    public List<(ulong Cursor, byte[] Next, ScanProgress Progress)> Newest(int most)
    {
        var newest = new List<(ulong, byte[], ScanProgress)>();
        lock (_gate)
        {
            for (var at = _latest.Newest; at is not null && newest.Count < most; at = at.Previous)
            {
                newest.Add((at.Value.Cursor, at.Value.CopyNext(), at.Value.Progress));
            }
        }

        return newest;
    }

    /// <summary>The text is a cursor that this node does not know.</summary>
    public bool IsUnknown(ReadOnlySpan<byte> text, out ulong cursor) =>
        Utf8Parser.TryParse(text, out cursor, out var consumed) && consumed == text.Length && !TryFind(cursor, out _);

    /// <summary>True if a node may have given out the cursor: several nodes may have the same bits.</summary>
    public static bool IsOf(ulong cursor, ulong node) => ((cursor >> CounterBits) & NodeMask) == (node & NodeMask);

    /// <summary>The question to the node that gave out a cursor.</summary>
    public static byte[] Ask(ulong cursor) => Question.EncodeNumbers(cursor);

    /// <summary>Answers another node. ON THE WIRE: the question, the progress, and the key or field at which the walk goes on. An unknown cursor gets nothing.</summary>
    public byte[] Answer(ReadOnlySpan<byte> cursor) =>
        TryFind(MemberQuestion.NumberIn(cursor), out var next, out var progress) ? [.. Question.Encode(cursor), .. progress.Encode(), .. next] : [];

    /// <summary>Takes such an answer. The cursor is then known here too.</summary>
    /// <returns>False when the other node does not know the cursor either.</returns>
    public bool TryAdopt(ulong cursor, ReadOnlySpan<byte> answer)
    {
        var question = Ask(cursor);
        var nextAt = question.Length + ScanProgress.Bytes;
        if (answer.Length < nextAt || !answer.StartsWith(question))
        {
            return false;
        }

        Adopt(cursor, answer[nextAt..], ScanProgress.Read(answer[question.Length..]));
        return true;
    }

    /// <summary>Takes a cursor that somebody else gave out.</summary>
    public void Adopt(ulong cursor, ReadOnlySpan<byte> next, ScanProgress progress)
    {
        lock (_gate)
        {
            _latest.Add(cursor, before: 0, next, progress);
        }
    }

    /// <summary>Forgets an adopted cursor that has served one call, and the cursor that this call has given out.</summary>
    /// <returns>False: the call has given out none, or it was pushed out.</returns>
    public bool TryTakeSuccessor(ulong adopted, out byte[] next, out ScanProgress progress)
    {
        lock (_gate)
        {
            var at = _latest.Newest;
            while (at is not null && at.Value.Before != adopted && at.Value.Cursor != adopted)
            {
                at = at.Previous;
            }

            var successor = at?.Value.Before == adopted ? at.Value : null;
            (next, progress) = (successor?.CopyNext() ?? [], successor?.Progress ?? default);
            _ = _latest.Remove(successor?.Cursor ?? adopted);
            _ = _latest.Remove(adopted);
            return successor is not null;
        }
    }

    /// <summary>False when a walk has lost its place so often that it must end.</summary>
    public static bool MayBeginAnew(ulong cursor) => InterruptionsOf(cursor) < InterruptionsMax;

    /// <summary>Gives out the cursor with which a walk goes on.</summary>
    /// <param name="cursor">The one that the walk came with.</param>
    /// <param name="next">The first key or field that the walk has not seen.</param>
    /// <param name="progress">Null, as in a script below cluster level 4: the walk has only its last two cursors.</param>
    public ulong Remember(ulong cursor, ReadOnlySpan<byte> next, ScanProgress? progress = null)
    {
        lock (_gate)
        {
            var interruptions = InterruptionsOf(cursor);
            if (_latest.Find(cursor) is { } used)
            {
                // A client that loses the reply asks with the same cursor again. Few go back to the one before it.
                if (_latest.Remove(used.Before) is { } passed && progress is not null && passed.Next.Length <= CommandLimits.PassedCursorBytesMax)
                {
                    _passed.Add(passed.Cursor, passed.Before, passed.Next, passed.Progress);
                }
            }
            else if (cursor != 0 && _passed.Find(cursor) is null)
            {
                interruptions++;
            }

            _counter = Math.Max(1, (_counter + 1) & CounterMask);
            var given = ((((ulong)interruptions << NodeBits) | (Node & NodeMask)) << CounterBits) | _counter;
            _latest.Add(given, cursor, next, progress ?? default);
            return given;
        }
    }

    /// <summary>A number that no node gave out has none.</summary>
    private static int InterruptionsOf(ulong cursor) =>
        cursor >> (CounterBits + NodeBits) is <= InterruptionsMax and var interruptions ? (int)interruptions : 0;

    /// <summary>The place at which a walk goes on. It is valid only under the lock.</summary>
    /// <remarks>A forgotten one serves the next cursor, with its buffer. New objects that live for thousands of calls would keep the garbage collector busy.</remarks>
    private sealed class Position
    {
        // A longer name has an array of its own, which never changes.
        private const int ReusedBytesMax = 256;

        private byte[] _bytes = [];
        private int _length;

        public ulong Cursor { get; set; }

        /// <summary>The cursor that the walk came with when it got this one.</summary>
        public ulong Before { get; set; }

        public ScanProgress Progress { get; set; }

        public ReadOnlySpan<byte> Next
        {
            get => _bytes.AsSpan(0, _length);
            set
            {
                if (_bytes.Length < value.Length || _bytes.Length > ReusedBytesMax)
                {
                    _bytes = new byte[value.Length];
                }

                value.CopyTo(_bytes);
                _length = value.Length;
            }
        }

        public byte[] CopyNext() => _length > ReusedBytesMax ? _bytes : Next.ToArray();
    }

    /// <summary>Positions by their cursors. Beyond its bounds it forgets the oldest, but never the newest.</summary>
    private sealed class Positions(int countMax, int bytesMax)
    {
        private readonly Dictionary<ulong, LinkedListNode<Position>> _byCursor = [];
        private readonly LinkedList<Position> _oldestFirst = [];
        private LinkedListNode<Position>? _forgotten;
        private long _bytes;

        public LinkedListNode<Position>? Newest => _oldestFirst.Last;

        public Position? Find(ulong cursor) => _byCursor.TryGetValue(cursor, out var node) ? node.Value : null;

        public void Add(ulong cursor, ulong before, ReadOnlySpan<byte> next, ScanProgress progress)
        {
            _ = Remove(cursor);
            var added = _forgotten ?? new LinkedListNode<Position>(new Position());
            _forgotten = null;
            added.Value.Cursor = cursor;
            added.Value.Before = before;
            added.Value.Next = next;
            added.Value.Progress = progress;
            _oldestFirst.AddLast(added);
            _byCursor[cursor] = added;
            _bytes += next.Length;
            while (_byCursor.Count > countMax || (_bytes > bytesMax && _byCursor.Count > 1))
            {
                _ = Remove(_oldestFirst.First!.Value.Cursor);
            }
        }

        /// <returns>Valid until the next <see cref="Add"/>.</returns>
        public Position? Remove(ulong cursor)
        {
            if (!_byCursor.Remove(cursor, out var node))
            {
                return null;
            }

            _bytes -= node.Value.Next.Length;
            _oldestFirst.Remove(node);
            _forgotten = node;
            return node.Value;
        }
    }
}
