namespace KvNode.Scripts;

/// <summary>Limits of a run, and the form of its answers. The same settings give the same result on every node.</summary>
public readonly record struct ScriptSettings
{
    /// <summary>About 100 million take a second.</summary>
    public required long StepsMax { get; init; }

    /// <summary>The memory of the script: all that it has allocated, without the garbage that was found.</summary>
    public required long BytesMax { get; init; }

    /// <summary>Names <see cref="StepsMax"/> in the error; null: it is the setting <c>script-steps</c>.</summary>
    public string? StepsOrigin { get; init; }

    /// <summary>Names <see cref="BytesMax"/> in the error; null: it is the setting <c>script-memory</c>.</summary>
    public string? BytesOrigin { get; init; }

    /// <summary>False, as at cluster level 1: garbage counts until the run ends.</summary>
    public bool FindsGarbage { get; init; }

    /// <summary>False, as up to cluster level 2: some work costs no steps.</summary>
    public bool HasFullPrices { get; init; }

    /// <summary>The seed of <c>math.random</c>, unless the script chooses one itself.</summary>
    public int RandomSeed { get; init; }

    /// <summary>As at cluster level 1: <c>^</c>, <c>pow</c>, <c>asin</c>, <c>atan</c> and <c>atan2</c> are wrong for extreme numbers.</summary>
    public bool HasUnguardedMath { get; init; }

    /// <summary>As at cluster level 1: doubles have 17 digits, and the globals are those of Redis 7.0. A library keeps the globals of its load.</summary>
    public bool FollowsRedis70 { get; init; }

    /// <summary>As up to cluster level 3: <c>cjson</c> has no <c>decode_array_with_array_mt</c>, and ignores metatables.</summary>
    public bool LacksJsonArrayMarks { get; init; }

    /// <summary><c>redis.REDIS_VERSION</c> is <see cref="RedisVersion.Redis8"/>.</summary>
    public bool ReportsRedis8 { get; init; }

    /// <summary>The protocol of the reply: 2 or 3.</summary>
    public int Protocol { get; init; }
}

/// <summary>How a run ended.</summary>
public enum ScriptEnd
{
    /// <summary>The script returned. Its reply may be an error that it returned.</summary>
    Returned,

    /// <summary>The script raised an error. As in Redis, what it has written stays.</summary>
    Failed,

    /// <summary>The script used more than it may. The caller should undo what it has written.</summary>
    OutOfBudget,

    /// <summary>The interpreter is wrong. The caller should undo what the script has written, and log <see cref="ScriptOutcome.Defect"/>.</summary>
    Defect,
}

/// <summary>The result of a run.</summary>
/// <param name="End">How it ended.</param>
/// <param name="Reply">One reply in RESP.</param>
/// <param name="Steps">Steps used.</param>
/// <param name="Bytes">Memory used.</param>
/// <param name="Defect">With <see cref="ScriptEnd.Defect"/>: what happened.</param>
public readonly record struct ScriptOutcome(ScriptEnd End, byte[] Reply, long Steps, long Bytes, Exception? Defect = null);
