namespace KvNode.Commands.Users;

/// <summary>The problems that a user's rule can have, in Redis's words.</summary>
internal static class RuleProblem
{
    public const string UnknownCommand = "Unknown command or category name in ACL";

    public const string Syntax = "Syntax error";

    public const string SubcommandArgument = "Allowing first-arg of a subcommand is not supported";

    public const string AfterAllKeys =
        "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. "
        + "Try 'resetkeys' to start with an empty list of patterns";

    public const string AfterAllChannels =
        "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. "
        + "Try 'resetchannels' to start with an empty list of channels";

    /// <summary>PERSISTED. The result of <c>db=</c> and <c>resetdbs</c> in an entry below cluster level 7.</summary>
    public const string Databases = "KvNode cannot restrict a user to some databases. Use key patterns, or write alldbs to allow all";

    public const string DatabaseRange = "The provided database ID is out of range";

    public const string LimitInSelector = "work-budget= and maxclients= belong to the whole user, so they cannot stand in a selector";

    public const string NoSuchPassword = "The password you are trying to remove from the user does not exist";

    public const string TooLong = "the rules of this user, or of all users, are too long";

    public const string Hash = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";

    public static string Outside(long max) => $"The value must be a whole number from 1 to {max}, or 0 for no limit";

    public static string Of(string rule, string problem) => $"Error in ACL SETUSER modifier '{rule}': {problem}";
}
