using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>BITOP: combines strings bit by bit. A shorter string counts as one that ends with zeros.</summary>
internal static class BitOperation
{
    private enum Kind
    {
        None,
        And,
        Or,
        Xor,
        Not,

        /// <summary>In the first source and in none of the others.</summary>
        Diff,

        /// <summary>In one of the others and not in the first.</summary>
        Diff1,

        /// <summary>In the first and in one of the others.</summary>
        AndOr,

        /// <summary>In exactly one source.</summary>
        One,
    }

    public static void Run(ref WriteContext cx)
    {
        var kind = KindOf(cx.Args[1]);
        if (kind == Kind.None || (kind > Kind.Not && cx.Level < Since.Redis8Commands))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        if (kind == Kind.Not && cx.Args.Count != 4)
        {
            cx.Reply.Error("ERR BITOP NOT must be called with a single source key."u8);
            return;
        }

        if (SetsFirstApart(kind) && cx.Args.Count < 5)
        {
            cx.Reply.Error(Encoding.ASCII.GetBytes($"ERR BITOP {kind.ToString().ToUpperInvariant()} must be called with at least two source keys."));
            return;
        }

        var sources = new StringValue[cx.Args.Count - 3];
        if (!TryFindSources(ref cx, sources))
        {
            return;
        }

        // The order changes no result. So each piece looks only at the sources that reach it.
        var alike = sources.AsSpan(SetsFirstApart(kind) ? 1 : 0);
        alike.Sort(static (left, right) => right.Length.CompareTo(left.Length));
        var length = Math.Max(sources[0].Length, alike[0].Length);
        if (length == 0)
        {
            _ = cx.Db.Remove(cx.Args[2]);
        }
        else
        {
            Store(cx.Db, cx.Args[2], kind, sources, length);
        }

        cx.Reply.Integer(length);
    }

    private static Kind KindOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "AND"u8) ? Kind.And
        : Ascii.EqualsIgnoreCase(word, "OR"u8) ? Kind.Or
        : Ascii.EqualsIgnoreCase(word, "XOR"u8) ? Kind.Xor
        : Ascii.EqualsIgnoreCase(word, "NOT"u8) ? Kind.Not
        : Ascii.EqualsIgnoreCase(word, "DIFF"u8) ? Kind.Diff
        : Ascii.EqualsIgnoreCase(word, "DIFF1"u8) ? Kind.Diff1
        : Ascii.EqualsIgnoreCase(word, "ANDOR"u8) ? Kind.AndOr
        : Ascii.EqualsIgnoreCase(word, "ONE"u8) ? Kind.One
        : Kind.None;

    private static bool SetsFirstApart(Kind kind) => kind is Kind.Diff or Kind.Diff1 or Kind.AndOr;

    /// <summary>False after the error has been written: one is no string.</summary>
    private static bool TryFindSources(ref WriteContext cx, StringValue[] sources)
    {
        for (var i = 0; i < sources.Length; i++)
        {
            if (cx.Db.TryGet(cx.Args[3 + i], out sources[i], out var kind) && kind != ValueKind.String)
            {
                return cx.Reply.Refuse(RespError.WrongType);
            }

            cx.Db.Meter.Read(sources[i].Length);
        }

        return true;
    }

    /// <summary>A long result is made piece by piece, and its zeros take no room.</summary>
    /// <param name="sources">The longer ones come first, except one that is set apart.</param>
    private static void Store(WriteView db, ReadOnlySpan<byte> key, Kind kind, ReadOnlySpan<StringValue> sources, int length)
    {
        var buffer = BufferPool.Rent<byte>(db.CopiesInChunks(length) ? CommandLimits.StringPieceBytes : length);
        try
        {
            if (!db.CopiesInChunks(length))
            {
                Combine(kind, sources, 0, buffer.AsSpan(0, length));
                db.SetString(key, buffer.AsSpan(0, length));
                return;
            }

            var result = new ChunkedString(db, length);
            using (db.Fill())
            {
                for (var offset = 0; offset < (kind == Kind.And ? sources[^1].Length : length); offset += CommandLimits.StringPieceBytes)
                {
                    var piece = buffer.AsSpan(0, Math.Min(CommandLimits.StringPieceBytes, length - offset));
                    Combine(kind, sources, offset, piece);
                    result.Add(offset, piece);
                }
            }

            db.SetChunked(key, result);
        }
        finally
        {
            BufferPool.Return(buffer);
        }
    }

    /// <summary>Makes the piece of the result that begins at an offset.</summary>
    private static void Combine(Kind kind, ReadOnlySpan<StringValue> sources, int offset, Span<byte> piece)
    {
        if (SetsFirstApart(kind))
        {
            Combine(Kind.Or, sources[1..], offset, piece);
            if (kind == Kind.Diff)
            {
                Invert(piece);
            }

            Combine(kind == Kind.Diff1 ? kind : Kind.And, sources[0], offset, piece);
            return;
        }

        sources[0].CopyTo(offset, piece);
        if (kind == Kind.One)
        {
            KeepSingleBits(sources[1..], offset, piece);
            return;
        }

        if (kind == Kind.Not)
        {
            Invert(piece);
        }
        else if (kind == Kind.And)
        {
            // Behind the shortest source there are only zeros. To write them once is enough.
            var common = Math.Min(piece.Length, sources[^1].Length - offset);
            piece[common..].Clear();
            piece = piece[..common];
        }

        for (var i = 1; i < sources.Length && sources[i].Length > offset; i++)
        {
            Combine(kind, sources[i], offset, piece);
        }
    }

    /// <param name="piece">It has the bits of the first source.</param>
    private static void KeepSingleBits(ReadOnlySpan<StringValue> others, int offset, Span<byte> piece)
    {
        var buffer = BufferPool.Rent<byte>(piece.Length);
        try
        {
            var repeated = buffer.AsSpan(0, piece.Length);
            repeated.Clear();
            for (var i = 0; i < others.Length && others[i].Length > offset; i++)
            {
                using var parts = others[i].Walk(offset, piece.Length);
                while (parts.MoveNext())
                {
                    NoteRepeated(repeated[(parts.Offset - offset)..], piece[(parts.Offset - offset)..], parts.Bytes);
                    Combine(Kind.Or, piece[(parts.Offset - offset)..], parts.Bytes);
                }
            }

            Combine(Kind.Xor, piece, repeated);
        }
        finally
        {
            BufferPool.Return(buffer);
        }
    }

    private static void NoteRepeated(Span<byte> repeated, ReadOnlySpan<byte> seen, ReadOnlySpan<byte> source)
    {
        var vectors = MemoryMarshal.Cast<byte, Vector128<byte>>(repeated[..source.Length]);
        var seenVectors = MemoryMarshal.Cast<byte, Vector128<byte>>(seen);
        var sourceVectors = MemoryMarshal.Cast<byte, Vector128<byte>>(source);
        for (var i = 0; i < vectors.Length; i++)
        {
            vectors[i] |= seenVectors[i] & sourceVectors[i];
        }

        for (var i = vectors.Length * Vector128<byte>.Count; i < source.Length; i++)
        {
            repeated[i] |= (byte)(seen[i] & source[i]);
        }
    }

    private static void Combine(Kind kind, StringValue source, int offset, Span<byte> piece)
    {
        var done = 0;
        using var parts = source.Walk(offset, piece.Length);
        while (parts.MoveNext())
        {
            var at = parts.Offset - offset;
            CombineZeros(kind, piece[done..at]);
            Combine(kind, piece[at..], parts.Bytes);
            done = at + parts.Bytes.Length;
        }

        CombineZeros(kind, piece[done..]);
    }

    private static void CombineZeros(Kind kind, Span<byte> result)
    {
        if (kind == Kind.And)
        {
            result.Clear();
        }
    }

    /// <summary>Each call of the loop has a constant kind, so the compiler makes one loop for each, without a choice in it.</summary>
    private static void Combine(Kind kind, Span<byte> result, ReadOnlySpan<byte> source)
    {
        switch (kind)
        {
            case Kind.And:
                CombineAll(Kind.And, result, source);
                break;
            case Kind.Or:
                CombineAll(Kind.Or, result, source);
                break;
            case Kind.Diff1:
                CombineAll(Kind.Diff1, result, source);
                break;
            default:
                CombineAll(Kind.Xor, result, source);
                break;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void CombineAll(Kind kind, Span<byte> result, ReadOnlySpan<byte> source)
    {
        var others = MemoryMarshal.Cast<byte, Vector128<byte>>(source);
        var vectors = MemoryMarshal.Cast<byte, Vector128<byte>>(result)[..others.Length];
        for (var i = 0; i < vectors.Length; i++)
        {
            vectors[i] = Combine(kind, vectors[i], others[i]);
        }

        for (var i = vectors.Length * Vector128<byte>.Count; i < source.Length; i++)
        {
            result[i] = Combine(kind, Vector128.CreateScalar(result[i]), Vector128.CreateScalar(source[i])).ToScalar();
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> Combine(Kind kind, Vector128<byte> a, Vector128<byte> b) => kind switch
    {
        Kind.And => a & b,
        Kind.Or => a | b,
        Kind.Diff1 => a & ~b,
        _ => a ^ b,
    };

    private static void Invert(Span<byte> result)
    {
        foreach (ref var vector in MemoryMarshal.Cast<byte, Vector128<byte>>(result))
        {
            vector = ~vector;
        }

        foreach (ref var single in result[^(result.Length % Vector128<byte>.Count)..])
        {
            single = (byte)~single;
        }
    }
}
