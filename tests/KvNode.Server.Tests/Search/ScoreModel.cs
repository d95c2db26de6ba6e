namespace KvNode.Server.Tests;

/// <summary>Redis 8's default scorer, by a look at each document. It shares no code with search.</summary>
internal sealed class ScoreModel<TDocument>(TDocument[] all, Func<TDocument, int> lengthOf)
{
    private const double Saturation = 1.2f;

    private readonly double _meanLength = (double)all.Sum(lengthOf) / all.Length;

    /// <summary>The score of a word, a stem or a tag.</summary>
    public double Term(TDocument document, Func<TDocument, int> frequencyOf)
    {
        var having = all.Count(any => frequencyOf(any) > 0);
        var rarity = Math.Log((all.Length + 1) / (having + 0.5));
        return rarity * Saturated(document, frequencyOf(document));
    }

    public double Star(TDocument document) => Saturated(document, 1);

    private double Saturated(TDocument document, int frequency)
    {
        var relativeLength = _meanLength > 0 ? lengthOf(document) / _meanLength : 1;
        return frequency * (Saturation + 1) / (frequency + (Saturation * (0.25 + (0.75 * relativeLength))));
    }
}
