using System.Runtime.CompilerServices;

namespace KvNode.Search.Queries.Scores;

internal enum ScorerKind
{
    Bm25Std,
    Bm25StdNorm,
    Bm25StdTanh,
    Bm25,
    TfIdf,
    TfIdfDocNorm,
    DisMax,
    DocScore,
}

/// <summary>The formulas of Redis 8's scorers. A document's norm is its highest frequency for TFIDF, and its length for the others.</summary>
internal readonly record struct Scorer(ScorerKind Kind, long TanhFactor)
{
    public const int TanhFactorMax = 10_000;

    // Redis has these as floats, which shows in the eighth digit of a score.
    private const float Saturation = 1.2f;
    private const float LengthWeight = 0.75f;

    public static Scorer Default => new(ScorerKind.Bm25Std, TanhFactor: 4);

    /// <summary>Tags only filter, as in Redis's FT.HYBRID.</summary>
    public bool IgnoresTags { get; init; }

    /// <summary>It is Okapi BM25, in which a range of numbers scores nothing.</summary>
    public bool IsStandard => Kind is ScorerKind.Bm25Std or ScorerKind.Bm25StdNorm or ScorerKind.Bm25StdTanh;

    public bool DividesByNorm => Kind is ScorerKind.TfIdf or ScorerKind.TfIdfDocNorm;

    /// <summary>See <see cref="WordDistance"/>.</summary>
    public bool DividesByDistance => DividesByNorm || Kind == ScorerKind.Bm25;

    /// <returns>Null: KvNode has no scorer of this name.</returns>
    public static ScorerKind? KindOf(string name) => name switch
    {
        "BM25STD" => ScorerKind.Bm25Std,
        "BM25STD.NORM" => ScorerKind.Bm25StdNorm,
        "BM25STD.TANH" => ScorerKind.Bm25StdTanh,
        "BM25" => ScorerKind.Bm25,
        "TFIDF" => ScorerKind.TfIdf,
        "TFIDF.DOCNORM" => ScorerKind.TfIdfDocNorm,
        "DISMAX" => ScorerKind.DisMax,
        "DOCSCORE" => ScorerKind.DocScore,
        _ => null,
    };

    /// <summary>The inverse document frequency of a term that so many of all documents have.</summary>
    public double IdfOf(long having, long documents)
    {
        if (IsStandard)
        {
            return Math.Log(1 + ((documents - having + 0.5) / (having + 0.5)));
        }

        return Kind == ScorerKind.DisMax ? 1 : Math.ILogB(1 + ((documents + 1.0) / Math.Max(having, 1)));
    }

    /// <param name="factor">The term's weight times its IDF.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public double OfTerm(double factor, uint frequency, uint norm, double meanLength)
    {
        if (IsStandard)
        {
            // In an index without words each document has the mean length.
            var lengthPart = meanLength > 0 ? LengthWeight * norm / meanLength : LengthWeight;
            return factor * frequency * (Saturation + 1) / (frequency + (Saturation * (1 - LengthWeight + lengthPart)));
        }

        if (Kind == ScorerKind.Bm25)
        {
            return factor * frequency / (frequency + (Saturation * (1 + meanLength) / 2));
        }

        return factor * frequency;
    }

    /// <param name="sum">Of its terms.</param>
    /// <param name="ownScore">The SCORE of the index.</param>
    public double OfDocument(double sum, uint norm, float ownScore) => Kind switch
    {
        ScorerKind.DocScore => ownScore,
        ScorerKind.DisMax => sum,
        ScorerKind.Bm25StdTanh => Math.Tanh(ownScore * sum / TanhFactor),
        ScorerKind.TfIdf or ScorerKind.TfIdfDocNorm => norm == 0 ? 0 : ownScore * sum / norm,
        _ => ownScore * sum,
    };
}
