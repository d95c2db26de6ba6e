namespace KvNode.Commands.Settings;

/// <summary>A module of Redis that has <see cref="ModuleSettings"/>.</summary>
/// <remarks>Before Redis 8, its only settings were words after its path in <c>loadmodule</c>, each with one value.</remarks>
/// <param name="Name">As MODULE LIST has it.</param>
/// <param name="Prefix">The names of its settings begin with this and a dash, and those of its commands with this and a dot.</param>
internal sealed record RedisModule(string Name, string FileName, string Prefix)
{
    public static IReadOnlyList<RedisModule> All { get; } =
    [
        new("timeseries", "redistimeseries.so", "ts")
        {
            Words =
            [
                ("RETENTION_POLICY", "ts-retention-policy"), ("DUPLICATE_POLICY", "ts-duplicate-policy"), ("COMPACTION_POLICY", "ts-compaction-policy"),
                ("IGNORE_MAX_TIME_DIFF", "ts-ignore-max-time-diff"), ("IGNORE_MAX_VAL_DIFF", "ts-ignore-max-val-diff"), ("CHUNK_SIZE_BYTES", "ts-chunk-size-bytes"),
                ("CHUNK_TYPE", "ts-encoding"), ("ENCODING", "ts-encoding"),
            ],
            IdleWords =
            [
                "NUM_THREADS", "ts-num-threads", "LIBMR_PROTOCOL", "ts-libmr-protocol", "OSS_GLOBAL_PASSWORD", "global-password",
                "DEUBG_FORCE_RULE_DUMP", "DONT_ASSERT_ON_FAILIURE",
            ],
        },
        new("bf", "redisbloom.so", "bf")
        {
            Words = [("ERROR_RATE", "bf-error-rate"), ("bf-error-rate", "bf-error-rate"), ("INITIAL_SIZE", "bf-initial-size"), ("bf-initial-size", "bf-initial-size")],
            IdleWords = ["CF_MAX_EXPANSIONS", "cf-max-expansions"],
            TakesLastWord = true,
        },
    ];

    public IEnumerable<ClusterSetting> Rows => ModuleSettings.Rows.Where(row => row.Name.StartsWith(Prefix + "-", StringComparison.Ordinal));

    /// <summary>The words that may follow the module's path, each before its value.</summary>
    public IEnumerable<string> KnownWords => Words.Select(static pair => pair.Word).Concat(IdleWords);

    /// <summary>Of two words for one setting, the later one in this list wins.</summary>
    private (string Word, string Setting)[] Words { get; init; } = [];

    /// <summary>The words that change no data, in the module's spelling.</summary>
    private string[] IdleWords { get; init; } = [];

    /// <summary>A word that is repeated counts at its last position, and not at its first.</summary>
    private bool TakesLastWord { get; init; }

    public static RedisModule? OfPath(string path) => All.FirstOrDefault(module => module.FileName == Path.GetFileName(path));

    public bool HasCommand(string name) => name.Length > Prefix.Length && name[Prefix.Length] == '.' && name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase);

    public bool Knows(string word) => KnownWords.Contains(word, StringComparer.OrdinalIgnoreCase);

    /// <summary>Finds the settings among the words after the module's path.</summary>
    /// <returns>Each setting with the position of its value. That position is beyond the last word if the value is missing.</returns>
    public List<(ClusterSetting Row, int ValueAt)> FindSettings(string[] arguments)
    {
        var found = new List<(ClusterSetting Row, int ValueAt)>();
        foreach (var (word, setting) in Words)
        {
            var at = TakesLastWord ? Array.FindLastIndex(arguments, IsWord) : Array.FindIndex(arguments, IsWord);
            if (at >= 0)
            {
                _ = found.RemoveAll(earlier => earlier.Row.Name == setting);
                found.Add((ModuleSettings.Find(setting)!, at + 1));
            }

            bool IsWord(string argument) => argument.Equals(word, StringComparison.OrdinalIgnoreCase);
        }

        return found;
    }
}
