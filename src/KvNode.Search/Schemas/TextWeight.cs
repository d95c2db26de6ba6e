namespace KvNode.Search.Schemas;

/// <summary>One occurrence of a word in a field counts so many times. As in Redis, these are whole numbers from 1 on. PERSISTED.</summary>
/// <param name="OfStem">0: the field has NOSTEM.</param>
internal readonly record struct TextWeight(int OfWord, int OfStem)
{
    private const int WeightMax = 1 << 20;
    private const int StemDivisor = 5;

    public static TextWeight Of(Field field)
    {
        var weight = (int)Math.Clamp(field.Weight, 1, WeightMax);
        return new TextWeight(weight, field.IsStemmed ? Math.Max(1, weight / StemDivisor) : 0);
    }
}
