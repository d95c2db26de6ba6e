namespace KvNode.Server.Options;

/// <summary>The program's parser and checks, for a node in another program.</summary>
internal static class NodeFlags
{
    /// <summary>Reads no environment variable and no standard input, and writes nothing. Any thread may call it.</summary>
    /// <param name="arguments">Flags of a node and directives of Redis, with their values. <c>--rename-command</c> needs the table of commands.</param>
    /// <exception cref="ArgumentException">A flag is wrong, or the arguments ask for something other than a node.</exception>
    public static NodeOptions Parse(IReadOnlyList<string> arguments)
    {
        string[] words = [.. arguments];
        var beginsWithFlag = words is [] or [['-', _, ..], ..];
        var line = new CommandLine(static _ => null);
        var invocation = beginsWithFlag && !RedisArguments.EndWithStandardInput(words) ? line.Parse(words) : null;
        return invocation switch
        {
            Invocation.RunNode run => run.Options with { Line = line.Keep(words) },
            Invocation.Refuse refuse => throw Refusal(refuse.Reason),
            _ => throw Refusal("only the flags of a node are allowed: no subcommand, file, --help, --version or --parse-snapshot"),
        };
    }

#pragma warning disable MA0015 // the message names the flag, and the host knows none of our parameters
    public static ArgumentException Refusal(string message, Exception? cause = null) => new(message, cause);
#pragma warning restore MA0015
}
