using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The habits of some client libraries at their defaults, by which one failing shard would harm the keys of the others.</summary>
internal static class ClientLibraries
{
    /// <summary>A library that sends its whole pipeline again after a timeout must get an error before that timeout.</summary>
    /// <remarks>go-redis waits 3 seconds, and redis-py may wait 5. With the default <c>--leader-wait</c>, each bound is half a second shorter.
    /// An operator who gives the clients longer timeouts raises that flag too.</remarks>
    /// <param name="library">As CLIENT SETINFO has named it.</param>
    /// <returns>Null: the library repeats nothing after a timeout, or is not known.</returns>
    public static TimeSpan? WaitAfterWrite(string library, TimeSpan leaderWait)
    {
        if (library.StartsWith("go-redis", StringComparison.Ordinal))
        {
            return leaderWait * 0.5;
        }

        return library.StartsWith("redis-py", StringComparison.Ordinal) ? leaderWait * 0.9 : null;
    }

    /// <summary>StackExchange.Redis reads this key in its handshake, and sends nothing else until it has a reply. It takes an error as well as a value.</summary>
    public static bool IsTieBreaker(CommandArgs args) => args.Count == 2 && args[1].SequenceEqual("__Booksleeve_TieBreak"u8);
}
