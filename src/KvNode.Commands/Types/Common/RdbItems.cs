using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Common;

/// <summary>The items of a <see cref="PlainType"/> in a payload. The bytes may come from anybody: the items end where they are wrong.</summary>
internal ref struct RdbItems : IItemSource, IDisposable
{
    private readonly RdbScratch _packed = new();
    private readonly RdbScratch _names = new();
    private readonly RdbScratch _values = new();
    private readonly RdbScratch _stored = new();
    private readonly PlainType _type;
    private readonly bool _overwrites;
    private RdbValue _elements;
    private ReadOnlySpan<byte> _name;
    private ReadOnlySpan<byte> _element;
    private ReadOnlySpan<byte> _value;

    /// <param name="bytes">One of the type's bytes, and the value.</param>
    /// <param name="rules">By default those of this program's cluster level.</param>
    public RdbItems(PlainType type, ReadOnlySpan<byte> bytes, RdbRules? rules = null)
    {
        var accepted = rules ?? new RdbRules(ClusterLevel.OfThisProgram);
        (_type, _overwrites) = (type, accepted.Overwrites);
        RdbType = bytes[0];
        PayloadBytes = bytes.Length;
        IsWrong = !RdbValue.TryOpen(bytes, DataType.EncodingOf(bytes[0])!.Value, _packed, accepted.TakesShortLengths, out _elements);
    }

    /// <summary>The payload's first byte.</summary>
    public byte RdbType { get; }

    public int PayloadBytes { get; }

    /// <summary>An item with a longer name is wrong.</summary>
    public int NameBytesMax { get; init; } = int.MaxValue;

    /// <summary>The items that were read so far are wrong.</summary>
    public bool IsWrong { get; private set; }

    /// <summary>All items were read, and are right.</summary>
    public readonly bool IsComplete => !IsWrong && _elements.IsComplete;

    public readonly long Count => 0;

    public readonly ReadOnlySpan<byte> Metadata => default;

    public readonly byte Kind => (byte)_type.Layout.ItemKinds[0];

    public readonly ReadOnlySpan<byte> Name => _name;

    /// <summary>The part of the value that <see cref="Read"/> has not taken.</summary>
    public readonly ReadOnlySpan<byte> Value => _value;

    /// <summary>The value as the payload has it.</summary>
    public readonly ReadOnlySpan<byte> Element => _element;

    /// <inheritdoc cref="RdbValue.HasBinaryScores"/>
    public readonly bool HasBinaryScores => _elements.HasBinaryScores;

    public int ValueLength { get; private set; }

    public bool MoveNext()
    {
        if (IsWrong || !_elements.HasMore)
        {
            return false;
        }

        IsWrong = (_type.Parts != ItemParts.Value && !(_elements.TryRead(_names, out _name) && _name.Length <= NameBytesMax))
            || (_type.Parts != ItemParts.Name && !(_elements.HasMore && TryReadValue()));
        ValueLength = _value.Length;
        return !IsWrong;
    }

    /// <summary>Says that the value has an item of this name already.</summary>
    /// <returns>True when the new item may replace it. Otherwise the payload is wrong.</returns>
    public bool TryRepeat()
    {
        IsWrong = !_overwrites;
        return _overwrites;
    }

    public ReadOnlySpan<byte> Read(int length)
    {
        var bytes = _value[..length];
        _value = _value[length..];
        return bytes;
    }

    public void CopyTo(RespWriter command, int length) => command.Bulk(Read(length));

    public readonly void Dispose()
    {
        _packed.Dispose();
        _names.Dispose();
        _values.Dispose();
        _stored.Dispose();
    }

    private bool TryReadValue()
    {
        var isRead = _elements.TryRead(_values, out _element);
        _value = _element;
        return isRead && _type.TryReadValue(ref _value, HasBinaryScores, _stored);
    }
}
