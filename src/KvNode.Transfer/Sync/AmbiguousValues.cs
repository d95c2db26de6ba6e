using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Values whose payload would crash a target of another version than the source's, see <see cref="ListPack.IsAmbiguous"/>. Their elements go as commands.</summary>
internal static class AmbiguousValues
{
    /// <summary>The value may have such an entry, also a deleted one. A text that looks like the head of one counts too, which does no harm.</summary>
    /// <param name="value">The type and the value.</param>
    public static bool IsOne(ReadOnlySpan<byte> value, RdbScratch scratch)
    {
        var reader = new RdbReader(value[1..]);
        var (isStream, isList) = (RdbStreamReader.Reads(value[0]), value[0] == 18);
        var packs = value[0] is 16 or 17 or 20 ? 1L : 0;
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

    /// <summary>Writes a stream as a payload without entries, and commands that add them. So its groups keep all their pending entries.</summary>
    /// <param name="restore">Takes the type and the value.</param>
    /// <param name="begin">Gives the writer for one command.</param>
    /// <exception cref="RdbFormatException">The bytes are wrong.</exception>
    public static void WriteStream(ReadOnlySpan<byte> value, byte[] key, Action<byte[]> restore, Func<RespWriter> begin)
    {
        var hasCounters = value[0] != RdbStreamReader.FirstType;
        var rest = ReadEntries(value, key, begin: null);

        // Length, last id; then first id, greatest deleted id, and the entries ever added.
        var numbers = new ulong[8];
        for (var i = 0; i < (hasCounters ? 8 : 3); i++)
        {
            numbers[i] = rest.TryReadNumber(out var number) ? number : throw Damage();
        }

        using var empty = new RespWriter { BytesMax = int.MaxValue };
        empty.Raw([value[0], .. new byte[hasCounters ? 8 : 4]]);
        if (hasCounters)
        {
            RdbWriter.WriteNumber(empty, numbers[7]);
        }

        empty.Raw(value[^rest.BytesLeft..]);
        restore(empty.Written.ToArray());
        _ = ReadEntries(value, key, begin);
        var command = begin();
        command.ArrayHeader(hasCounters ? 7 : 3);
        command.Bulk("XSETID"u8);
        command.Bulk(key);
        StreamIds.Write(command, new StreamId(numbers[1], numbers[2]));
        if (hasCounters)
        {
            command.Pair("ENTRIESADDED"u8, CommandNumbers.Text((long)numbers[7]));
            command.Bulk("MAXDELETEDID"u8);
            StreamIds.Write(command, new StreamId(numbers[5], numbers[6]));
        }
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

    /// <param name="begin">Null: the entries are only passed over.</param>
    /// <returns>The reader behind them.</returns>
    private static RdbReader ReadEntries(ReadOnlySpan<byte> value, byte[] key, Func<RespWriter>? begin)
    {
        using var entries = new RdbStreamEntries(value, RdbStreamEntries.NamesRepeatedInRedisMax, ClusterLevel.OfThisProgram);
        while (entries.MoveNext())
        {
            if (begin?.Invoke() is not { } command)
            {
                continue;
            }

            var fields = new StreamFields(entries.Fields);
            command.ArrayHeader(3 + fields.Words);
            command.Bulk("XADD"u8);
            command.Bulk(key);
            StreamIds.Write(command, entries.Id);
            for (var i = fields.Words; i > 0; i--)
            {
                command.Bulk(fields.Next());
            }
        }

        return entries.IsComplete ? entries.Rest : throw Damage();
    }

    private static RdbFormatException Damage() => new("a stream is damaged");
}
