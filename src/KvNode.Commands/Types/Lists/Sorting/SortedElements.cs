using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists.Sorting;

/// <summary>The elements that SORT returns, in their order. It is the same on every node.</summary>
internal sealed class SortedElements
{
    private readonly MemberList _elements;

    // With ALPHA and a pattern: the texts to compare. They have the order of the elements.
    private readonly MemberList? _texts;

    // The indexes of the reply's elements among all.
    private readonly int[] _indexes;

    private SortedElements(MemberList elements, MemberList? texts, OwnOrder ownOrder, in SortOptions options)
    {
        (_elements, _texts) = (elements, texts);
        var indexes = new int[elements.Count];
        for (var i = 0; i < indexes.Length; i++)
        {
            indexes[i] = i;
        }

        if (!options.KeepsOrder || ownOrder == OwnOrder.Score)
        {
            elements.PayForSorting();
            texts?.PayForSorting();
            Sort(indexes, isAlpha: options.IsAlpha && !options.KeepsOrder, options.IsDescending);
        }
        else if (options.IsDescending && (ownOrder == OwnOrder.Items || options.StoreAt > 0))
        {
            // A set has no order, unless it becomes a list.
            indexes.AsSpan().Reverse();
        }

        var (first, count) = options.Within(indexes.Length);
        _indexes = indexes[first..(first + count)];
    }

    public int Count => _indexes.Length;

    public ReadOnlySpan<byte> this[int index] => _elements[_indexes[index]];

    /// <param name="bytesMax">See <see cref="MemberList"/>.</param>
    /// <returns>Null after the error.</returns>
    public static SortedElements? Read(KeyspaceView db, CommandArgs args, in SortOptions options, int level, bool isInScript, int bytesMax, RespWriter reply)
    {
        if (!db.TryGetInfo(args[1], out var info))
        {
            return new SortedElements(new MemberList(bytesMax), texts: null, OwnOrder.None, options);
        }

        if (DataType.Of(info.Kind) is not PlainType { SortOrder: { } ownOrder } type)
        {
            reply.Error(RespError.WrongType);
            return null;
        }

        var by = options.ByAt > 0 && !options.KeepsOrder ? args[options.ByAt] : default;
        var elements = new MemberList(bytesMax, db.Meter);
        var texts = options.IsAlpha && !by.IsEmpty ? new MemberList(bytesMax, db.Meter) : null;

        // Redis sorts a set for a script and for STORE, also if it is told not to.
        var isByName = ownOrder == OwnOrder.None && options.KeepsOrder && (isInScript || options.StoreAt > 0) && MemberOrder.IsOn(db);
        using var items = isByName ? db.ItemsOf(args[1]).Members() : type.Scan(db, args[1]);
        while (items.MoveNext())
        {
            var element = type.Parts == ItemParts.Value ? items.Value : items.Name;
            var text = element;
            var hasText = by.IsEmpty || SortPattern.TryFind(db, by, element, level, out text);
            texts?.Add(text, hasText ? 1 : 0);
            var score = options.KeepsOrder && ownOrder == OwnOrder.Score ? ScoreBytes.Read(items.Value) : 0;
            if (!options.IsAlpha && !options.KeepsOrder && hasText && !TryReadScore(text, out score))
            {
                reply.Error("ERR One or more scores can't be converted into double"u8);
                return null;
            }

            db.Meter.Compute(options.IsAlpha || options.KeepsOrder ? 0 : text.Length);
            elements.Add(element, score);
        }

        return new SortedElements(elements, texts, isByName ? OwnOrder.Items : ownOrder, options);
    }

    /// <summary>As C reads a number: blanks may stand before it, and no text is 0.</summary>
    private static bool TryReadScore(ReadOnlySpan<byte> text, out double score)
    {
        text = text.TrimStart(" \t\n\v\f\r"u8);
        score = 0;
        return text.IsEmpty || RespDouble.TryParse(text, out score);
    }

    /// <summary>Sorts by a number for each element, which takes no call for a comparison. Only elements with the same number are compared in full.</summary>
    private void Sort(Span<int> indexes, bool isAlpha, bool isDescending)
    {
        var keys = new ulong[indexes.Length];
        for (var i = 0; i < keys.Length; i++)
        {
            var key = isAlpha ? KeyOfText(i) : KeyOfScore(i);
            keys[i] = isDescending ? ~key : key;
        }

        keys.AsSpan().Sort(indexes);
        var sign = isDescending ? -1 : 1;
        Comparison<int> compare = (left, right) => sign * (isAlpha ? CompareTexts(left, right) : CompareScores(left, right)) is var order and not 0 ? order : left - right;
        var first = 0;
        for (var end = 1; end <= keys.Length; end++)
        {
            if (end < keys.Length && keys[end] == keys[first])
            {
                continue;
            }

            if (end - first > 1)
            {
                indexes[first..end].Sort(compare);
            }

            first = end;
        }
    }

    private ulong KeyOfScore(int index)
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        ScoreBytes.Write(bytes, _elements.ScoreOf(index));
        return BinaryPrimitives.ReadUInt64BigEndian(bytes);
    }

    /// <summary>The first bytes of the text. An element without one has the least key.</summary>
    private ulong KeyOfText(int index)
    {
        var text = (_texts ?? _elements)[index];
        Span<byte> first = stackalloc byte[sizeof(ulong)];
        first.Clear();
        text[..Math.Min(text.Length, first.Length)].CopyTo(first);
        return _texts?.ScoreOf(index) == 0 ? 0 : BinaryPrimitives.ReadUInt64BigEndian(first);
    }

    private int CompareScores(int left, int right) =>
        _elements.ScoreOf(left).CompareTo(_elements.ScoreOf(right)) is not 0 and var order ? order
        : _elements[left].SequenceCompareTo(_elements[right]);

    /// <summary>An element without a text comes first.</summary>
    private int CompareTexts(int left, int right) =>
        _texts is null ? _elements[left].SequenceCompareTo(_elements[right])
        : _texts.ScoreOf(left).CompareTo(_texts.ScoreOf(right)) is not 0 and var order ? order
        : _texts[left].SequenceCompareTo(_texts[right]);
}
