using System.Buffers.Binary;
using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The engine's own replicated state: the configuration, the state's clock and its steps, the names of the newest terms, and the last executed part of each node.
/// The state machine stores it with its own. Only applied entries change it, so it is the same on every node at the
/// same index.
/// </summary>
/// <remarks>
/// <code>
/// 0 u8 version (2)   1 u8 steps   2 u16 sessions   4 u32 membership bytes   8 i64 clock   16 membership
/// then per session: u64 node   u64 incarnation   u64 last sequence   u64 index of its last part
/// then the <see cref="ClockSteps"/>. With any of these the version is 3
/// then the <see cref="TermName"/>s. With any of these the version is 4
/// </code>
/// Little-endian, sessions by node id. Used by whoever applies; one thread at a time.
/// </remarks>
internal sealed class EngineState
{
    private const byte Version = 2;
    private const byte VersionWithSteps = 3;
    private const byte VersionWithNames = 4;
    private const int StepsMax = 64;
    private const int NamesMax = 128;
    private const int HeaderBytes = 16;
    private const int SessionBytes = 32;

    // A node that left keeps its session, for late copies of its parts, until this many newer ones exist.
    private const int SessionsMax = 256;

    // By node id; a cluster has a handful.
    private readonly List<Session> _sessions = [];
    private byte[] _encoded = [];
    private byte[] _membershipBytes = Membership.Empty.Encode();
    private byte[] _stepBytes = [];
    private byte[] _nameBytes = [];

    private readonly record struct Session(ulong Node, ulong Incarnation, ulong Sequence, ulong Index);

    public Membership Membership { get; private set; } = Membership.Empty;

    /// <summary>The greatest leader's time applied, in milliseconds since 1970: it never goes back.</summary>
    public long ClockMs { get; private set; }

    /// <summary>The newest ones.</summary>
    public ClockSteps Steps { get; private set; } = ClockSteps.None;

    /// <summary>The newest ones, in the order of their terms. A change makes a new list.</summary>
    public IReadOnlyList<TermName> Names { get; private set; } = [];

    private byte VersionInUse => _nameBytes.Length > 0 ? VersionWithNames : VersionWithoutNames(Steps.All.Length);

    /// <exception cref="FormatException">Not what <see cref="Encode"/> makes.</exception>
    public static EngineState Decode(ReadOnlySpan<byte> bytes)
    {
        var state = new EngineState();
        if (bytes.IsEmpty)
        {
            return state;
        }

        if (bytes.Length < HeaderBytes || (bytes[0] != VersionWithNames && bytes[0] != VersionWithoutNames(bytes[1])))
        {
            throw new FormatException("the engine's part of the state has a format that this program does not know");
        }

        var sessions = BinaryPrimitives.ReadUInt16LittleEndian(bytes[2..]);
        var membershipBytes = BinaryPrimitives.ReadInt32LittleEndian(bytes[4..]);
        var end = HeaderBytes + (long)membershipBytes + (sessions * SessionBytes) + (bytes[1] * ClockSteps.StepBytes);
        if (membershipBytes < 0 || (bytes[0] == VersionWithNames ? end >= bytes.Length : end != bytes.Length))
        {
            throw new FormatException("the engine's part of the state has a wrong length");
        }

        var namesAt = (int)end;
        var stepsAt = namesAt - (bytes[1] * ClockSteps.StepBytes);
        if (bytes[0] == VersionWithNames)
        {
            var names = new CoreReader(bytes[namesAt..]);
            state.SetNames(TermName.Read(ref names));
            names.End();
        }

        state.ClockMs = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
        state.SetMembership(Membership.Decode(bytes.Slice(HeaderBytes, membershipBytes)));
        state.SetSteps(ClockSteps.Decode(bytes[stepsAt..namesAt]));
        for (var at = HeaderBytes + membershipBytes; at < stepsAt; at += SessionBytes)
        {
            state._sessions.Add(new Session(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[at..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[(at + 8)..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[(at + 16)..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[(at + 24)..])));
        }

        return state;
    }

    public void MoveClock(long leaderMs) => ClockMs = Math.Max(ClockMs, leaderMs);

    /// <summary>Takes the time of an entry, and its step if it is one.</summary>
    public void MoveClock(in EntryStamp stamp)
    {
        MoveClock(stamp.TimeMs);
        if (stamp.OffsetMs is { } offsetMs)
        {
            SetSteps(Steps.With(new ClockStep(ClockMs, offsetMs)).Newest(StepsMax));
        }
    }

    public void SetMembership(Membership membership)
    {
        Membership = membership;
        _membershipBytes = membership.Encode();
    }

    public void AddName(TermName name) => SetNames([.. Names.TakeLast(NamesMax - 1), name]);

    /// <summary>True exactly once for each part; false for a copy, and for one that a later one of its node has passed.</summary>
    public bool TryExecute(in EntryPart part, ulong index)
    {
        var at = Find(part.Origin);
        var next = new Session(part.Origin, part.Incarnation, part.Sequence, index);
        if (at < 0)
        {
            _sessions.Insert(~at, next);
            if (_sessions.Count > SessionsMax)
            {
                RemoveOldest();
            }

            return true;
        }

        var last = _sessions[at];
#if PLANTED_BUGS
        if (Planted.Is(Bug.ExecutesCopies))
        {
            _sessions[at] = next;
            return true;
        }
#endif
        if (part.Incarnation < last.Incarnation
            || (part.Incarnation == last.Incarnation && part.Sequence <= last.Sequence))
        {
            return false;
        }

        _sessions[at] = next;
        return true;
    }

    /// <summary>The highest executed sequence of a node's incarnation; 0 for none.</summary>
    public ulong Executed(ulong node, ulong incarnation)
    {
        var at = Find(node);
        return at >= 0 && _sessions[at].Incarnation == incarnation ? _sessions[at].Sequence : 0;
    }

    /// <summary>Of a node's last executed part; 0 for none.</summary>
    public ulong IncarnationOf(ulong node) => Find(node) is >= 0 and var at ? _sessions[at].Incarnation : 0;

    /// <summary>Valid until the next call.</summary>
    public ReadOnlySpan<byte> Encode()
    {
        var length = HeaderBytes + _membershipBytes.Length + (_sessions.Count * SessionBytes) + _stepBytes.Length + _nameBytes.Length;
        if (_encoded.Length < length)
        {
            _encoded = new byte[length * 2];
        }

        var bytes = _encoded.AsSpan(0, length);
        bytes[0] = VersionInUse;
        bytes[1] = (byte)Steps.All.Length;
        BinaryPrimitives.WriteUInt16LittleEndian(bytes[2..], (ushort)_sessions.Count);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[4..], _membershipBytes.Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], ClockMs);
        _membershipBytes.CopyTo(bytes[HeaderBytes..]);
        var at = HeaderBytes + _membershipBytes.Length;
        foreach (var session in _sessions)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes[at..], session.Node);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes[(at + 8)..], session.Incarnation);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes[(at + 16)..], session.Sequence);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes[(at + 24)..], session.Index);
            at += SessionBytes;
        }

        _stepBytes.CopyTo(bytes[at..]);
        _nameBytes.CopyTo(bytes[(at + _stepBytes.Length)..]);
        return bytes;
    }

    private static byte VersionWithoutNames(int steps) => steps == 0 ? Version : VersionWithSteps;

    private void SetNames(TermName[] names)
    {
        var writer = new CoreWriter();
        TermName.Write(writer, names);
        Names = names;
        _nameBytes = writer.ToArray();
    }

    private void SetSteps(ClockSteps steps) => (Steps, _stepBytes) = (steps, steps.Encode());

    private void RemoveOldest()
    {
        var oldest = 0;
        for (var i = 1; i < _sessions.Count; i++)
        {
            if (_sessions[i].Index < _sessions[oldest].Index)
            {
                oldest = i;
            }
        }

        _sessions.RemoveAt(oldest);
    }

    // As List.BinarySearch: the complement of where it belongs when it is not there.
    private int Find(ulong node)
    {
        for (var i = 0; i < _sessions.Count; i++)
        {
            if (_sessions[i].Node >= node)
            {
                return _sessions[i].Node == node ? i : ~i;
            }
        }

        return ~_sessions.Count;
    }
}
