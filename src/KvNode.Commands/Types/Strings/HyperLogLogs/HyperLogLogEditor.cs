using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings.HyperLogLogs;

/// <summary>Raises registers of a <see cref="HyperLogLog"/>, so that its bytes are those that Redis would have: the same opcodes are split and
/// joined, and the dense form begins at the same element.</summary>
internal ref struct HyperLogLogEditor
{
    // Redis's hll-sparse-max-bytes.
    private const int SparseBytesMax = 3_000;

    // After a change, neighbours among so many opcodes are joined.
    private const int JoinsMax = 5;

    // A run becomes three at most, of two bytes, one, and two.
    private const int SplitBytesMax = 5;

    private readonly byte[] _buffer;

    // The ranks, as long as the form is sparse.
    private readonly byte[] _registers;
    private int _length;

    // Start of the next search: the opcode before the last change, and the first register of its run.
    private int _resumeAt;
    private int _resumeRegister;

    private HyperLogLogEditor(ReadOnlySpan<byte> value)
    {
        _buffer = BufferPool.Rent<byte>(Math.Max(value.Length, HyperLogLog.DenseBytes) + SplitBytesMax);
        _registers = BufferPool.Rent<byte>(HyperLogLog.Registers);
        _registers.AsSpan(0, HyperLogLog.IsSparse(value) ? HyperLogLog.Registers : 0).Clear();
        value.CopyTo(_buffer);
        _length = value.Length;
        _resumeAt = HyperLogLog.HeaderBytes;
    }

    /// <summary>The value as it is now, with the mark that its count is old.</summary>
    public readonly ReadOnlySpan<byte> Value
    {
        get
        {
            HyperLogLog.MarkChanged(_buffer);
            return _buffer.AsSpan(0, _length);
        }
    }

    private readonly bool IsSparse => HyperLogLog.IsSparse(_buffer);

    /// <summary>Copies a value. False when it is damaged; dispose the editor all the same.</summary>
    public static bool TryOpen(ReadOnlySpan<byte> value, out HyperLogLogEditor editor)
    {
        editor = new HyperLogLogEditor(value);
        return !editor.IsSparse || HyperLogLog.TryMerge(value, editor._registers);
    }

    /// <summary>Raises a register to a rank. False when it is there already.</summary>
    public bool Raise(int register, byte rank)
    {
        if (!IsSparse)
        {
            return RaiseDense(register, rank);
        }

        if (_registers[register] >= rank)
        {
            return false;
        }

        _registers[register] = rank;
        if (rank > SparseOpcode.RankMax || !TryRaiseSparse(register, rank))
        {
            MakeDense();
        }

        return true;
    }

    /// <summary>Gives all registers these ranks, of which none is lower than the present one.</summary>
    public void RaiseAll(ReadOnlySpan<byte> ranks)
    {
        for (var register = 0; IsSparse && ranks[register..].IndexOfAnyExcept((byte)0) is >= 0 and var zeros; register++)
        {
            register += zeros;
            _ = Raise(register, ranks[register]);
        }

        if (!IsSparse)
        {
            HyperLogLog.WriteDense(ranks, _buffer);
        }
    }

    public void MakeDense()
    {
        if (IsSparse)
        {
            HyperLogLog.MarkDense(_buffer);
            HyperLogLog.WriteDense(_registers, _buffer);
            _length = HyperLogLog.DenseBytes;
        }
    }

    public readonly void Dispose()
    {
        BufferPool.Return(_buffer);
        BufferPool.Return(_registers);
    }

    private readonly bool RaiseDense(int register, byte rank)
    {
        var bits = register * 6;
        var pair = _buffer.AsSpan(HyperLogLog.HeaderBytes + (bits / 8), 2);
        var shift = bits % 8;
        var old = BinaryPrimitives.ReadUInt16LittleEndian(pair);
        if (((old >> shift) & 63) >= rank)
        {
            return false;
        }

        BinaryPrimitives.WriteUInt16LittleEndian(pair, (ushort)((old & ~(63 << shift)) | (rank << shift)));
        return true;
    }

    /// <summary>False when the value would become too long for the sparse form.</summary>
    private bool TryRaiseSparse(int register, byte rank)
    {
        var place = Find(register);
        var old = place.Opcode;
        Span<byte> split = stackalloc byte[SplitBytesMax];
        var length = SparseOpcode.Write(split, old.Rank, register - place.Register);
        length += SparseOpcode.Write(split[length..], rank, 1);
        length += SparseOpcode.Write(split[length..], old.Rank, place.Register + old.Run - 1 - register);
        var growth = length - old.Bytes;
        if (growth > 0 && _length + growth > SparseBytesMax)
        {
            return false;
        }

        Replace(place.At, old.Bytes, split[..length]);
        (_resumeAt, _resumeRegister) = place.Before > 0 ? (place.Before, place.BeforeRegister) : (HyperLogLog.HeaderBytes, 0);
        Join(_resumeAt);
        return true;
    }

    private void Replace(int at, int oldLength, scoped ReadOnlySpan<byte> bytes)
    {
        _buffer.AsSpan((at + oldLength).._length).CopyTo(_buffer.AsSpan(at + bytes.Length));
        bytes.CopyTo(_buffer.AsSpan(at));
        _length += bytes.Length - oldLength;
    }

    /// <summary>Joins runs of the same rank.</summary>
    private void Join(int at)
    {
        Span<byte> joined = stackalloc byte[1];
        for (var left = JoinsMax; left > 0 && at < _length; left--)
        {
            var opcode = Read(at);
            var next = at + opcode.Bytes < _length ? Read(at + opcode.Bytes) : default;
            if (opcode.Rank > 0 && next.Rank == opcode.Rank && opcode.Run + next.Run <= SparseOpcode.RankRunMax)
            {
                _ = SparseOpcode.Write(joined, opcode.Rank, opcode.Run + next.Run);
                Replace(at, 2, joined);
            }
            else
            {
                at += opcode.Bytes;
            }
        }
    }

    private readonly Place Find(int register)
    {
        var place = register >= _resumeRegister ? Find(register, _resumeAt, _resumeRegister) : default;

        // Joining begins at the opcode before, so that one must be known.
        return place.Before > 0 ? place : Find(register, HyperLogLog.HeaderBytes, 0);
    }

    private readonly Place Find(int register, int at, int first)
    {
        var (before, beforeRegister) = (0, 0);
        while (true)
        {
            var opcode = Read(at);
            if (register < first + opcode.Run)
            {
                return new Place(before, beforeRegister, at, first, opcode);
            }

            (before, beforeRegister) = (at, first);
            at += opcode.Bytes;
            first += opcode.Run;
        }
    }

    private readonly SparseOpcode Read(int at) => SparseOpcode.Read(_buffer.AsSpan(at));

    /// <summary>The place of an opcode, and the first register of its run; the same of the one before it, or 0 for
    /// none.</summary>
    private readonly record struct Place(int Before, int BeforeRegister, int At, int Register, SparseOpcode Opcode);
}
