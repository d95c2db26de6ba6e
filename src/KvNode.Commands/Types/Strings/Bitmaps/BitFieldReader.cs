using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>Reads the subcommands of BITFIELD one by one.</summary>
internal ref struct BitFieldReader(CommandArgs args)
{
    private readonly CommandArgs _args = args;
    private int _at = 2;
    private BitFieldOverflow _overflow;

    /// <summary>False at the end, and after an error has been written.</summary>
    public bool TryNext(RespWriter reply, out BitField field, out bool isRefused)
    {
        field = default;
        while (Has("OVERFLOW"u8, operands: 1))
        {
            if (!TryReadOverflow(reply))
            {
                isRefused = true;
                return false;
            }
        }

        isRefused = _at < _args.Count && !TryRead(reply, out field);
        return field.Bits > 0;
    }

    private readonly bool Has(ReadOnlySpan<byte> word, int operands) =>
        _at + operands < _args.Count && Ascii.EqualsIgnoreCase(_args[_at], word);

    private bool TryReadOverflow(RespWriter reply)
    {
        var word = _args[_at + 1];
        _at += 2;
        BitFieldOverflow? overflow = Ascii.EqualsIgnoreCase(word, "WRAP"u8) ? BitFieldOverflow.Wrap
            : Ascii.EqualsIgnoreCase(word, "SAT"u8) ? BitFieldOverflow.Saturate
            : Ascii.EqualsIgnoreCase(word, "FAIL"u8) ? BitFieldOverflow.Fail
            : null;
        _overflow = overflow ?? _overflow;
        return overflow is not null || reply.Refuse("ERR Invalid OVERFLOW type specified"u8);
    }

    private bool TryRead(RespWriter reply, out BitField field)
    {
        field = default;
        var verb = Has("SET"u8, 3) ? BitFieldVerb.Set : Has("INCRBY"u8, 3) ? BitFieldVerb.Add : BitFieldVerb.Get;
        if (verb == BitFieldVerb.Get && !Has("GET"u8, 2))
        {
            return reply.Refuse(RespError.Syntax);
        }

        if (!TryReadType(_args[_at + 1], out var isSigned, out var bits))
        {
            return reply.Refuse("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."u8);
        }

        if (!BitOffset.TryParse(_args[_at + 2], bits, out var offset))
        {
            return reply.Refuse(BitOffset.Error);
        }

        var operand = 0L;
        if (verb != BitFieldVerb.Get && !CommandNumbers.TryParse(_args[_at + 3], out operand))
        {
            return reply.Refuse(RespError.NotInteger);
        }

        _at += verb == BitFieldVerb.Get ? 3 : 4;
        field = new BitField(verb, isSigned, bits, offset, operand, _overflow);
        return true;
    }

    private static bool TryReadType(ReadOnlySpan<byte> word, out bool isSigned, out int bits)
    {
        isSigned = word.StartsWith("i"u8);
        bits = 0;
        if (!(isSigned || word.StartsWith("u"u8)) || !CommandNumbers.TryParse(word[1..], out var number)
            || number < 1 || number > (isSigned ? 64 : 63))
        {
            return false;
        }

        bits = (int)number;
        return true;
    }
}
