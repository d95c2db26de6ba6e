namespace KvNode.Commands.Table.Level1;

/// <summary>Within an entry of cluster level 1, commands take as many arguments as in Redis 7.0.</summary>
internal static class FirstArity
{
    public static bool Fits(CommandSpec spec, int count, int level) => level >= Since.Redis74Replies ? spec.ArityFits(count) : spec.Name switch
    {
        "ZRANK" or "ZREVRANK" => count == 3,
        "COMMAND|GETKEYS" => count >= 4,
        _ => spec.ArityFits(count),
    };
}
