namespace KvNode.Search;

/// <summary>The bounds of search. The ones up to <see cref="RemovedKeysMax"/> are a part of the log's meaning.</summary>
internal static class SearchLimits
{
    private const int MiB = 1 << 20;

    public const int IndexesMax = 1024;
    public const int AliasesMax = 4096;
    public const int FieldsMax = 1024;
    public const int NameBytesMax = 1024;
    public const int DefinitionBytesMax = 256 * 1024;
    public const int DimensionsMax = 32_768;

    /// <summary>A document with more bytes in its indexed values stays out of the index. This and the next two bound the work of a plain HSET.</summary>
    public const int DocumentBytesMax = 4 * MiB;

    /// <summary>The distinct words, tags and numbers of a document.</summary>
    public const int PostingsMax = 100_000;

    /// <summary>The work of all paths of a schema in one document, by the meter.</summary>
    public const long PathWorkMax = 500_000_000;

    /// <summary>The work of paths by which one command finds the changed fields of JSON. Beyond it, all fields count as changed.</summary>
    public const long ComparisonWorkMax = 100_000_000;

    /// <summary>The work of an index's FILTER for one document, by the meter, and the work of parsing it.</summary>
    public const long FilterWorkMax = 50_000_000;

    /// <summary>The memory of that filter. It has a value up to five times.</summary>
    public const long FilterBytesMax = 32 * MiB;

    /// <summary>A step of a backfill ends after so much work, which takes about 15 ms. So do the removals of one write.</summary>
    public const long StepWorkMax = 2_000_000;

    /// <summary>A pattern that deletes more keys of an index leaves them to a sweep.</summary>
    public const int RemovedKeysMax = 10_000;

    /// <summary>Of the steps of FT.AGGREGATE.</summary>
    public const int DepthMax = 128;

    /// <summary>Of the clauses of a query, which run by recursion. A union within a union is no level, and neither is such an intersection.</summary>
    public const int OperatorDepthMax = 512;

    public const int QueryBytesMax = 4 * MiB;

    /// <summary>The offset of LIMIT, and its count.</summary>
    public const int ResultsMax = 1_000_000;

    /// <summary>A query with more steps leaves its socket loop. A step is one record of a walk.</summary>
    public const int PromptStepsMax = 8192;

    /// <summary>A lookup takes as long as so many steps.</summary>
    public const int LookupSteps = 16;

    public const int TimeoutMilliseconds = 60_000;

    /// <summary>Up to so many candidates, a search in an HNSW field is exact.</summary>
    public const int ExactVectorsMax = 10_000;

    /// <summary>The same while the field has no blocks of codes.</summary>
    public const int ExactUncodedVectorsMax = 100_000;

    /// <summary>A cursor's rows go into its file in blocks of this size. The last one stays in memory.</summary>
    public const int CursorBlockBytes = 64 * 1024;

    /// <summary>The files of cursors leave so much of the disk free, and as much again as they take.</summary>
    public const long CursorFreeDiskBytesMin = 16 * MiB;

    /// <summary>So long after an index was dropped, its queries wait for it to be created again.</summary>
    public const int RecreationMilliseconds = 1000;

    /// <summary>A page for another member ends at this size. It travels in parts, which fit into the answers between members.</summary>
    public const int RelayedPageBytes = 4 * MiB;
    public const int RelayedPartBytes = 31 * 1024;

    /// <summary>The pages that wait for their askers take so much together, and each waits so long for the next question.</summary>
    public const int RelayedBytesMax = 16 * MiB;
    public const int RelayedPageMilliseconds = 10_000;

    public const int CursorsMax = 1024;
    public const int CursorRows = 1000;
    public const int CursorIdleMillisecondsMax = 300_000;
}
