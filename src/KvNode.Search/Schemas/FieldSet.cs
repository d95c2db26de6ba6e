namespace KvNode.Search.Schemas;

/// <summary>Some fields of a schema. Fields whose numbers differ by 64 share a bit, so it may have more than were added.</summary>
internal readonly record struct FieldSet(ulong Bits)
{
    public static FieldSet All => new(ulong.MaxValue);

    /// <summary>Stands for the fields that only the index's FILTER reads.</summary>
    public static FieldSet OfFilter => new(1UL << 63);

    public bool IsEmpty => Bits == 0;

    public FieldSet With(Field field) => new(Bits | (1UL << field.Number));

    public FieldSet With(FieldSet other) => new(Bits | other.Bits);

    public bool Has(int number) => (Bits & (1UL << number)) != 0;

    public bool Overlaps(FieldSet other) => (Bits & other.Bits) != 0;
}
