using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode shards</c> is <c>kvnode cli CLUSTER OVERVIEW</c> with another output. So it finds address, login and certificates in the same way.</summary>
/// <remarks>With an action, each address goes through the parser of <c>kvnode cli</c> for the same reason.</remarks>
internal static class ShardsCommand
{
    private const string Usage =
        "write kvnode shards [--config FILE] [--user NAME] [--wait SECONDS] [ADDRESS]; the address is HOST:PORT or a URL, and REDISCLI_AUTH is the password";

    /// <param name="words">The words behind the subcommand.</param>
    public static Invocation Parse(CommandLine line, string[] words) => ShardsArguments.FindAction(words, line.Pages.Of(CliArguments.ShardsName)) switch
    {
        null => ParseReport(line, words, "OVERVIEW", TransferFeatures.PrintShards),
        ShardsArguments.Check => ParseReport(line, WithoutCheck(words), "REFUSALS", TransferFeatures.PrintRefusals),
        _ => ParseAction(line, words),
    };

    private static string[] WithoutCheck(string[] words)
    {
        var at = Array.IndexOf(words, ShardsArguments.Check);
        return [.. words[..at], .. words[(at + 1)..]];
    }

    private static Invocation ParseAction(CommandLine line, string[] words)
    {
        var page = line.Pages.Of(CliArguments.ShardsName);
        if (words.Contains("--help") || words[^1] == "-h")
        {
            return new Invocation.Say(HelpText.Write(page));
        }

        if (ShardsArguments.Read(words, page, out var arguments) is { } problem)
        {
            return Suggestions.Refuse(problem, [CliArguments.ShardsName, .. words], line.Pages);
        }

        var parsed = Array.ConvertAll(arguments.Addresses, address => line.Parse([CliArguments.Name, .. arguments.LoginFlags, address, "PING"]));
        var order = arguments.Order with { Nodes = [.. parsed.OfType<Invocation.Cli>().Select(static cli => cli.Server)] };
        return Array.Find(parsed, static one => one is not Invocation.Cli) ?? new Invocation.Tool(() => TransferFeatures.ChangeShards(order));
    }

    /// <param name="print">Takes the reply of that subcommand of CLUSTER, and returns the exit code.</param>
    private static Invocation ParseReport(CommandLine line, string[] words, string subcommand, Func<ServerReply, int> print) =>
        line.Parse([CliArguments.Name, .. words, "CLUSTER", subcommand]) switch
        {
            var asked when asked is Invocation.Say || words is ["-h"] => new Invocation.Say(HelpText.Write(line.Pages.Of(CliArguments.ShardsName))),
            Invocation.Refuse when LastFlag(line, words) is { NeedsValue: true } flag => new Invocation.Refuse($"{flag.Name} needs a value: {Usage}"),
            Invocation.Cli { Command.Length: 2 } cli => new Invocation.Tool(() => Run(cli, print)),
            Invocation.Cli cli => new Invocation.Refuse(Usage + Typos.Hint(cli.Command[0], ShardsArguments.Actions.Select(static action => action.Name))),
            Invocation.Refuse { ShowsCliUsage: true } => Suggestions.Refuse(Usage, [CliArguments.ShardsName, .. words], line.Pages),
            var other => other,
        };

    /// <summary>The parser has taken the word CLUSTER for its value.</summary>
    private static HelpEntry? LastFlag(CommandLine line, string[] words) => words is [.., var last] ? line.Pages.Of(CliArguments.ShardsName).FindFlag(last) : null;

    private static int Run(Invocation.Cli cli, Func<ServerReply, int> print)
    {
        var reply = CliTool.AskAsync(cli).GetAwaiter().GetResult()!;
        if (reply.IsError && reply.Text.AsSpan().SequenceEqual(RespError.ClusterDisabled))
        {
            throw new IOException(ShardAdvice.ForNoClusterMode($"{cli.Server}"));
        }

        return reply.IsError ? throw new IOException($"{cli.Server} does not show its shards: {reply}{(reply.Text.AsSpan().StartsWith("NOAUTH"u8) ? " Set REDISCLI_AUTH." : "")}")
            : print(reply);
    }
}
