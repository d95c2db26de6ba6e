using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>Names the parts of a string that a command reads or writes. Nobody has checked the arguments but for their number.</summary>
internal delegate void PartFinder(CommandArgs args, ref StringParts parts);

/// <summary>The parts of a string in chunks that a command touches. They are counted for an estimate, or warmed.</summary>
internal struct StringParts
{
    private StringValue _value;
    private bool _warms;
    private long _bytes;

    /// <summary>For a command that needs only the head.</summary>
    public static PartFinder None { get; } = static (_, ref _) => { };

    /// <summary>Of the string.</summary>
    public readonly int Length => _value.Length;

    /// <summary>The bytes that a command goes through in a string, which may be empty. It copies all of a whole one.</summary>
    public static long Estimate(PartFinder find, CommandArgs args, StringValue value)
    {
        var parts = new StringParts { _value = value };
        find(args, ref parts);
        return parts._bytes + (value.IsInChunks ? 0 : value.Length);
    }

    /// <inheritdoc cref="StringValue.Warm"/>
    public static void Warm(CommandSpec spec, CommandArgs args, StringValue value)
    {
        var parts = new StringParts { _value = value, _warms = true };
        if (spec.Cost.Parts is { } find)
        {
            find(args, ref parts);
        }
        else if (CommandCost.ReadsValues(spec, args))
        {
            parts.Add(0, value.Length);
        }
    }

    /// <summary>Leaves out a part that no string has.</summary>
    public void Add(long offset, long count)
    {
        if (offset is < 0 or >= StoreLimits.ValueBytesMax || count is <= 0 or > StoreLimits.ValueBytesMax)
        {
            return;
        }

        _bytes += count + (_value.IsInChunks || offset + count > ChunkedString.BlockBytes ? ChunkedString.BlockBytes : offset);
        if (_warms)
        {
            _value.Warm((int)offset, (int)count);
        }
    }
}
