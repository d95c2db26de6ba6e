using System.Buffers.Binary;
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
    private readonly Dictionary<ulong, LinkedListNode<Position>> _positions = [];
    private readonly LinkedList<Position> _oldestFirst = [];

    // The next position takes its place: so many new objects, each of which lives for long, would keep the garbage collector busy.
    private LinkedListNode<Position>? _forgotten;

    private ulong _counter = first ?? BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
    private long _bytes;

    /// <summary>The id of the node that gives them out.</summary>
    public ulong Node { get; set; }

    /// <summary>No cursor was given out or adopted. Only for a table that one thread has for itself.</summary>
    public bool IsUnused => _positions.Count == 0;

    /// <summary>Makes an unused table count from another number on.</summary>
    public void Restart(ulong counter) => _counter = counter;

    /// <param name="next">The first key or field that the walk has not seen.</param>
    /// <returns>False when this node does not know the cursor.</returns>
    public bool TryFind(ulong cursor, out byte[] next)
    {
        if (cursor == 0)
        {
            next = [];
            return true;
        }

        lock (_gate)
        {
            var isKnown = _positions.TryGetValue(cursor, out var position);
            next = isKnown ? position!.Value.Next : [];
            return isKnown;
        }
    }

    /// <summary>The newest cursors with which a walk may go on, and where; so many at most.</summary>
    public List<(ulong Cursor, byte[] Next)> Newest(int most)
    {
        var newest = new List<(ulong, byte[])>();
        lock (_gate)
        {
            for (var at = _oldestFirst.Last; at is not null && newest.Count < most; at = at.Previous)
            {
                newest.Add((at.Value.Cursor, at.Value.Next));
            }
        }

        return newest;
    }

    /// <summary>Another node may know this cursor, and this one does not.</summary>
    public bool IsElsewhere(ReadOnlySpan<byte> text, out ulong cursor) =>
        Utf8Parser.TryParse(text, out cursor, out var consumed) && consumed == text.Length && !TryFind(cursor, out _);

    /// <summary>True if a node may have given out the cursor: several nodes may have the same bits.</summary>
    public static bool IsOf(ulong cursor, ulong node) => ((cursor >> CounterBits) & NodeMask) == (node & NodeMask);

    /// <summary>The question to the node that gave out a cursor.</summary>
    public static byte[] Ask(ulong cursor)
    {
        var question = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(question, cursor);
        return question;
    }

    /// <summary>Answers another node. ON THE WIRE: the cursor, and the key or field at which its walk goes on; nothing for an
    /// unknown cursor.</summary>
    public byte[] Answer(ReadOnlySpan<byte> question) =>
        question.Length == sizeof(ulong) && TryFind(BinaryPrimitives.ReadUInt64LittleEndian(question), out var next)
            ? [.. question, .. next]
            : [];

    /// <summary>Takes such an answer. The cursor is then known here too.</summary>
    /// <returns>False when the other node does not know the cursor either.</returns>
    public bool TryAdopt(ulong cursor, ReadOnlySpan<byte> answer)
    {
        if (answer.Length < sizeof(ulong) || BinaryPrimitives.ReadUInt64LittleEndian(answer) != cursor)
        {
            return false;
        }

        Adopt(cursor, answer[sizeof(ulong)..].ToArray());
        return true;
    }

    /// <summary>Takes a cursor that somebody else gave out.</summary>
    public void Adopt(ulong cursor, byte[] next)
    {
        lock (_gate)
        {
            Forget(cursor);
            Add(new Position(cursor, Before: 0, next));
        }
    }

    /// <summary>False when a walk has lost its place so often that it must end.</summary>
    public static bool MayBeginAnew(ulong cursor) => InterruptionsOf(cursor) < InterruptionsMax;

    /// <summary>Gives out the cursor with which a walk goes on.</summary>
    /// <param name="cursor">The one that the walk came with.</param>
    /// <param name="next">The first key or field that the walk has not seen.</param>
    public ulong Remember(ulong cursor, byte[] next)
    {
        lock (_gate)
        {
            var interruptions = InterruptionsOf(cursor);
            if (_positions.TryGetValue(cursor, out var used))
            {
                // A client that loses the reply asks with the same cursor again. The one before it is of no more use.
                Forget(used.Value.Before);
            }
            else if (cursor != 0)
            {
                interruptions++;
            }

            _counter = Math.Max(1, (_counter + 1) & CounterMask);
            var given = ((((ulong)interruptions << NodeBits) | (Node & NodeMask)) << CounterBits) | _counter;
            Add(new Position(given, cursor, next));
            return given;
        }
    }

    /// <summary>A number that no node gave out has none.</summary>
    private static int InterruptionsOf(ulong cursor) =>
        cursor >> (CounterBits + NodeBits) is <= InterruptionsMax and var interruptions ? (int)interruptions : 0;

    private void Add(Position position)
    {
        var added = _forgotten ?? new LinkedListNode<Position>(position);
        _forgotten = null;
        added.Value = position;
        _oldestFirst.AddLast(added);
        _positions[position.Cursor] = added;
        _bytes += position.Next.Length;
        while (_positions.Count > CommandLimits.ScanCursorsMax || (_bytes > CommandLimits.ScanCursorBytesMax && _positions.Count > 1))
        {
            Forget(_oldestFirst.First!.Value.Cursor);
        }
    }

    private void Forget(ulong cursor)
    {
        if (_positions.Remove(cursor, out var position))
        {
            _bytes -= position.Value.Next.Length;
            _oldestFirst.Remove(position);
            _forgotten = position;
        }
    }

    /// <param name="Before">The cursor that the walk came with when it got this one.</param>
    private readonly record struct Position(ulong Cursor, ulong Before, byte[] Next);
}
