using System.Runtime.InteropServices;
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
    }

    public static void Run(ref WriteContext cx)
    {
        var kind = KindOf(cx.Args[1]);
        if (kind == Kind.None)
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        if (kind == Kind.Not && cx.Args.Count != 4)
        {
            cx.Reply.Error("ERR BITOP NOT must be called with a single source key."u8);
            return;
        }

        if (!TryMeasure(ref cx, out var length))
        {
            return;
        }

        if (length == 0)
        {
            _ = cx.Db.Remove(cx.Args[2]);
        }
        else
        {
            _ = cx.Db.TryGet(cx.Args[3], out var first, out _);
            using var result = new StringDraft(first, length);
            Combine(ref cx, kind, first.Length, result.Bytes);
            cx.Db.SetString(cx.Args[2], result.Bytes);
        }

        cx.Reply.Integer(length);
    }

    private static Kind KindOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "AND"u8) ? Kind.And
        : Ascii.EqualsIgnoreCase(word, "OR"u8) ? Kind.Or
        : Ascii.EqualsIgnoreCase(word, "XOR"u8) ? Kind.Xor
        : Ascii.EqualsIgnoreCase(word, "NOT"u8) ? Kind.Not
        : Kind.None;

    /// <summary>The length of the longest source. False after the error has been written: one is no string.</summary>
    private static bool TryMeasure(ref WriteContext cx, out int length)
    {
        length = 0;
        for (var i = 3; i < cx.Args.Count; i++)
        {
            if (cx.Db.TryGet(cx.Args[i], out var source, out var kind) && kind != ValueKind.String)
            {
                return cx.Reply.Refuse(RespError.WrongType);
            }

            length = Math.Max(length, source.Length);
        }

        return true;
    }

    /// <param name="common">How far all sources so far reach. Behind it an AND has only zeros: to write them once is enough.</param>
    private static void Combine(ref WriteContext cx, Kind kind, int common, Span<byte> result)
    {
        if (kind == Kind.Not)
        {
            Invert(result);
            return;
        }

        for (var i = 4; i < cx.Args.Count; i++)
        {
            _ = cx.Db.TryGet(cx.Args[i], out var source, out _);
            common = Math.Min(common, source.Length);
            Combine(kind, result, kind == Kind.And ? source[..common] : source);
        }

        if (kind == Kind.And)
        {
            result[common..].Clear();
        }
    }

    private static void Combine(Kind kind, Span<byte> result, ReadOnlySpan<byte> source)
    {
        var words = MemoryMarshal.Cast<byte, ulong>(result[..source.Length]);
        var others = MemoryMarshal.Cast<byte, ulong>(source);
        for (var i = 0; i < words.Length; i++)
        {
            words[i] = Combine(kind, words[i], others[i]);
        }

        for (var i = words.Length * sizeof(ulong); i < source.Length; i++)
        {
            result[i] = (byte)Combine(kind, result[i], source[i]);
        }
    }

    private static ulong Combine(Kind kind, ulong a, ulong b) => kind switch
    {
        Kind.And => a & b,
        Kind.Or => a | b,
        _ => a ^ b,
    };

    private static void Invert(Span<byte> result)
    {
        foreach (ref var word in MemoryMarshal.Cast<byte, ulong>(result))
        {
            word = ~word;
        }

        foreach (ref var single in result[^(result.Length % sizeof(ulong))..])
        {
            single = (byte)~single;
        }
    }
}
