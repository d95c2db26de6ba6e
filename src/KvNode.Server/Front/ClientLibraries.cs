using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The habits of some client libraries at their defaults, by which one failing shard would harm the keys of the others.</summary>
internal static class ClientLibraries
{
    /// <summary>These libraries have no timeout, or fail a command at its timeout and never send it again for that.</summary>
    private static readonly string[] Patient = ["ioredis", "node-redis", "SE.Redis", "Lettuce"];

    /// <summary>A library that sends its whole pipeline again after a timeout must get an error before that timeout.</summary>
    /// <remarks>redis-py waits 5 seconds. go-redis up to 9.21 and Redisson wait 3, and Redisson names no library, so each unknown client counts as one of them.
    /// With the default <c>--leader-wait</c>, each bound is half a second shorter. An operator who gives the clients longer timeouts raises that flag too.</remarks>
    /// <param name="library">As CLIENT SETINFO has named it.</param>
    /// <returns>Milliseconds. Null: the library needs no bound.</returns>
    public static long? BoundOf(string library, long leaderWaitMs)
    {
#if PLANTED_BUGS
        library = PlantedInFront.Is(FrontBug.UnknownClientHasNoBound) && library.Length == 0 ? Patient[0] : library;
#endif
        foreach (var name in Patient)
        {
            if (library.StartsWith(name, StringComparison.Ordinal))
            {
                return null;
            }
        }

        return library.StartsWith("redis-py", StringComparison.Ordinal) ? leaderWaitMs * 9 / 10 : leaderWaitMs / 2;
    }

    /// <summary>StackExchange.Redis reads this key in its handshake, and sends nothing else until it has a reply. It takes an error as well as a value.</summary>
    public static bool IsTieBreaker(CommandArgs args) => args.Count == 2 && args[1].SequenceEqual("__Booksleeve_TieBreak"u8);
}
