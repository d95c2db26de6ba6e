using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.Sync;

/// <summary>Values whose payload would crash a target of another version than the source's, see <see cref="ListPack.IsAmbiguous"/>. Their elements go as commands.</summary>
internal static class AmbiguousValues
{
    /// <summary>The value may have such an entry, also a deleted one. A text that looks like the head of one counts too, which does no harm.</summary>
    /// <param name="value">The type and the value.</param>
    public static bool IsOne(ReadOnlySpan<byte> value, RdbScratch scratch)
    {
        var reader = new RdbReader(value[1..]);
        var form = DataType.EncodingOf(value[0])?.Form;
        var (isStream, isList) = (form == RdbForm.Stream, form == RdbForm.ListPacks);
        var packs = form == RdbForm.ListPack || (value[0] == RdbTypes.PackedTimedHash && reader.TryReadBytes(sizeof(long), out _)) ? 1L : 0;
        if ((isStream || isList) && !reader.TryReadCount(out packs))
        {
            return false;
        }

        // A stream has an id before each listpack, and a list the kind of its container.
        for (; packs > 0 && (!isStream || reader.TrySkipString(out _)) && (!isList || reader.TryReadNumber(out _)); packs--)
        {
            var ahead = reader;
            if (!reader.TrySkipString(out var length))
            {
                return false;
            }

            if (length > ListPack.AmbiguousBytesMin && ahead.TryReadString(scratch, out var pack) && HasAmbiguousHead(pack))
            {
                return true;
            }
        }

        return false;
    }

    private static bool HasAmbiguousHead(ReadOnlySpan<byte> pack)
    {
        while (pack.IndexOf(ListPackWriter.LongString) is >= 0 and var at && pack.Length - at > sizeof(int))
        {
            pack = pack[(at + 1)..];
            if (ListPack.IsAmbiguousText(BinaryPrimitives.ReadInt32LittleEndian(pack)))
            {
                return true;
            }
        }

        return false;
    }
}
