using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode shards</c> is <c>kvnode cli CLUSTER OVERVIEW</c> with another output. So it finds address, login and certificates in the same way.</summary>
internal static class ShardsCommand
{
    private const string Usage =
        "write kvnode shards [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS]; the address is HOST:PORT or a URL, and REDISCLI_AUTH is the password";

    /// <param name="words">The words behind the subcommand.</param>
    public static Invocation Parse(CommandLine line, string[] words) => line.Parse([CliArguments.Name, .. words, "CLUSTER", "OVERVIEW"]) switch
    {
        var asked when asked is Invocation.Say || words is ["-h"] => new Invocation.Say(HelpText.Write(line.Pages.Of(CliArguments.ShardsName))),
        Invocation.Refuse when LastFlag(line, words) is { NeedsValue: true } flag => new Invocation.Refuse($"{flag.Name} needs a value: {Usage}"),
        Invocation.Cli { Command.Length: 2 } cli => new Invocation.Tool(() => Run(cli)),
        Invocation.Cli => new Invocation.Refuse(Usage),
        Invocation.Refuse refuse when refuse.Reason.Contains(CliArguments.Usage, StringComparison.Ordinal) =>
            Suggestions.Refuse(Usage, [CliArguments.ShardsName, .. words], line.Pages),
        var other => other,
    };

    /// <summary>The parser has taken the word CLUSTER for its value.</summary>
    private static HelpEntry? LastFlag(CommandLine line, string[] words) => words is [.., var last] ? line.Pages.Of(CliArguments.ShardsName).FindFlag(last) : null;

    private static int Run(Invocation.Cli cli)
    {
        var reply = CliTool.AskAsync(cli).GetAwaiter().GetResult()!;
        return reply.IsError ? throw new IOException($"{cli.Server} does not show its shards: {reply}{(reply.Text.AsSpan().StartsWith("NOAUTH"u8) ? " Set REDISCLI_AUTH." : "")}")
            : TransferFeatures.PrintShards(reply);
    }
}
