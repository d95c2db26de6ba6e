namespace KvNode.Server.Hosting;

/// <summary><c>kvnode shards</c> is <c>kvnode cli CLUSTER OVERVIEW</c> with another output. So it finds address, login and certificates in the same way.</summary>
internal static class ShardsCommand
{
    public const string Name = "shards";

    private const string Usage =
        "write kvnode shards [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS]; the address is HOST:PORT or a URL, and REDISCLI_AUTH is the password";

    /// <param name="words">The words behind <see cref="Name"/>.</param>
    public static Invocation Parse(CommandLine line, string[] words) => line.Parse([CliArguments.Name, .. words, "CLUSTER", "OVERVIEW"]) switch
    {
        Invocation.Cli { Command.Length: 2 } cli => new Invocation.Tool(() => Run(cli)),
        Invocation.Cli => new Invocation.Refuse(Usage),
        Invocation.Refuse refuse when refuse.Reason.Contains(CliArguments.Usage, StringComparison.Ordinal) => new Invocation.Refuse(Usage),
        var other => other,
    };

    private static int Run(Invocation.Cli cli)
    {
        var reply = CliTool.AskAsync(cli).GetAwaiter().GetResult()!;
        return reply.IsError ? throw new IOException($"{cli.Server} does not show its shards: {reply}{(reply.Text.AsSpan().StartsWith("NOAUTH"u8) ? " Set REDISCLI_AUTH." : "")}")
            : TransferFeatures.PrintShards(reply);
    }
}
