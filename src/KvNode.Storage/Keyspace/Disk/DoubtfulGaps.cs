namespace KvNode.Storage;

/// <summary>The stretches of trees in which a key may be hidden, because a record there has several wrong bits. It does not change.</summary>
/// <remarks>
/// <para>Nobody knows whether these bits are in the value or in the name. If "key4" has become "key7", a lookup of "key4" ends beside that record and
/// fails, as it should. But once a flush has inserted "key5", the lookup would find a sound gap and answer nil. So the flush first notes the record's two
/// neighbors. While the record is damaged, each later one between them fails a miss or a walk as the damaged one does.</para>
/// <para>PERSISTED in <c>sys doubts</c>, from cluster level 5 on. Each gap has its tree (1), and then the record's name and the two bounds, each behind
/// its length as a <see cref="ShortNumber"/>.</para>
/// </remarks>
internal sealed class DoubtfulGaps
{
    private readonly Gap[] _gaps;

    private DoubtfulGaps(Gap[] gaps) => _gaps = gaps;

    /// <returns>Null: the store has none.</returns>
    public static DoubtfulGaps? Read(DiskReader reader)
    {
        var gaps = new List<Gap>();
        for (_ = reader.TryGetSealed(Layout.DoubtsKey, out var rest); !rest.IsEmpty;)
        {
            var tree = rest[0];
            rest = rest[1..];
            gaps.Add(new Gap(tree, TakeName(ref rest), TakeName(ref rest), TakeName(ref rest)));
        }

        return gaps.Count > 0 ? new DoubtfulGaps([.. gaps]) : null;
    }

    /// <summary>Adds the gap of a record with a short name. One that is known keeps its bounds.</summary>
    public static DoubtfulGaps Add(DoubtfulGaps? known, DiskReader reader, int tree, byte[] name)
    {
        var gaps = known?._gaps ?? [];
        if (Array.Exists(gaps, gap => gap.Tree == tree && gap.Name.AsSpan().SequenceEqual(name)))
        {
            return known!;
        }

        var records = reader.OpenTableCursor(tree, verifiesGaps: false);
        byte[] lower = records.SeekAtOrAfter(name) && records.MovePrevious() ? [.. records.Key] : [];
        byte[] upper = records.SeekAtOrAfter(name) && records.MoveNext() ? [.. records.Key] : [];
        return new DoubtfulGaps([.. gaps, new Gap(tree, name, lower, upper)]);
    }

    /// <summary>Leaves out the gaps whose records are gone or healed.</summary>
    /// <returns>Null: none is left.</returns>
    public DoubtfulGaps? DropHealed(DiskReader reader)
    {
        var left = Array.FindAll(_gaps, gap => gap.IsOpen(reader));
        if (left.Length == _gaps.Length)
        {
            return this;
        }

        return left.Length > 0 ? new DoubtfulGaps(left) : null;
    }

    /// <returns>The name of a damaged record that may hide a key beside this one; null: there is none.</returns>
    public byte[]? FindHiding(DiskReader reader, int tree, scoped ReadOnlySpan<byte> name)
    {
        foreach (var gap in _gaps)
        {
            if (gap.Tree == tree && gap.Holds(name) && gap.IsOpen(reader))
            {
                return gap.Name;
            }
        }

        return null;
    }

    public byte[] Encode()
    {
        byte[] bytes = [];
        foreach (var gap in _gaps)
        {
            bytes = [.. bytes, (byte)gap.Tree, .. Encode(gap.Name), .. Encode(gap.Lower), .. Encode(gap.Upper)];
        }

        return bytes;
    }

    private static byte[] Encode(byte[] name) => [.. ShortNumber.Write(stackalloc byte[ShortNumber.BytesMax], name.Length), .. name];

    private static byte[] TakeName(ref ReadOnlySpan<byte> rest)
    {
        var at = ShortNumber.BytesAt(rest);
        var name = rest.Slice(at, ShortNumber.Read(rest));
        rest = rest[(at + name.Length)..];
        return name.ToArray();
    }

    /// <param name="Lower">The record before the damaged one, when the damage was found. Empty: there was none.</param>
    /// <param name="Upper">The same for the record behind it.</param>
    private sealed record Gap(int Tree, byte[] Name, byte[] Lower, byte[] Upper)
    {
        public bool Holds(scoped ReadOnlySpan<byte> name) =>
            name.SequenceCompareTo(Lower) > 0 && (Upper.Length == 0 || name.SequenceCompareTo(Upper) < 0) && !name.SequenceEqual(Name);

        public bool IsOpen(DiskReader reader) => reader.TryPeek(Tree, Name, out var record) && !RecordChecksum.Matches(Name, record);
    }
}
