using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Server.Options;
using KvNode.Shards.Overview;
using KvNode.Shards.Tool;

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
        null => ParseReport(line, words, ShowOverview),
        ShardsArguments.Check => ParseCheck(line, words),
        _ => ParseAction(line, words),
    };

    private static Invocation ParseCheck(CommandLine line, string[] words) => ShardsArguments.ReadCheck(words, out var order, out var ofCli) is { } problem
        ? new Invocation.Refuse(problem)
        : ParseReport(line, ofCli, cli => CheckAction.Run(order with { Nodes = [cli.Server], Patience = cli.Wait }, Console.Out));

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
        if (Array.Find(parsed, static one => one is not Invocation.Cli) is { } other)
        {
            return other;
        }

        var order = arguments.Order with { Nodes = LikeFirstUrl(arguments.Addresses, [.. parsed.Cast<Invocation.Cli>().Select(static cli => cli.Server)]) };
        return new Invocation.Tool(() => new ReshardTool(order, Console.Out, TimeProvider.System).Run(Console.Error));
    }

    /// <summary>All nodes will be one cluster, with one authority and the same users. So in <c>add rediss://user:password@A B C</c>, the URL also says how
    /// to call B and C. Another URL keeps what it names itself, and one without TLS never gets the password of one with it.</summary>
    /// <param name="nodes">Each of the addresses, as <c>kvnode cli</c> would call it.</param>
    private static ServerAddress[] LikeFirstUrl(string[] addresses, ServerAddress[] nodes)
    {
        var first = Array.FindIndex(addresses, ServerAddress.IsUrl);
        return first < 0 ? nodes : [.. addresses.Zip(nodes, (address, node) => Complete(address, node, nodes[first]))];

        static ServerAddress Complete(string address, ServerAddress node, ServerAddress model)
        {
            if (ServerAddress.IsUrl(address) && node.HasTls != model.HasTls)
            {
                return node;
            }

            if (ServerAddress.Require(address).Tls == TlsOptions.None)
            {
                node = node with { HasTls = model.HasTls, Tls = model.Tls };
            }

            return node.Password.Length > 0 ? node : node with { User = model.User, Password = model.Password };
        }
    }

    /// <param name="run">Takes the node's address and login, and returns the exit code.</param>
    private static Invocation ParseReport(CommandLine line, string[] words, Func<Invocation.Cli, int> run) =>
        line.Parse([CliArguments.Name, .. words, "CLUSTER", "OVERVIEW"]) switch
        {
            var asked when asked is Invocation.Say || words is ["-h"] => new Invocation.Say(HelpText.Write(line.Pages.Of(CliArguments.ShardsName))),
            Invocation.Refuse when LastFlag(line, words) is { NeedsValue: true } flag => new Invocation.Refuse($"{flag.Name} needs a value: {Usage}"),
            Invocation.Cli { Command.Length: 2 } cli => new Invocation.Tool(() => run(cli)),
            Invocation.Cli cli => new Invocation.Refuse(Usage + Typos.Hint(cli.Command[0], ShardsArguments.Actions.Select(static action => action.Name))),
            Invocation.Refuse { ShowsCliUsage: true } => Suggestions.Refuse(Usage, [CliArguments.ShardsName, .. words], line.Pages),
            var other => other,
        };

    /// <summary>The parser has taken the word CLUSTER for its value.</summary>
    private static HelpEntry? LastFlag(CommandLine line, string[] words) => words is [.., var last] ? line.Pages.Of(CliArguments.ShardsName).FindFlag(last) : null;

    private static int ShowOverview(Invocation.Cli cli)
    {
        var reply = CliTool.AskAsync(cli).GetAwaiter().GetResult()!;
        if (reply.IsError && reply.Text.AsSpan().SequenceEqual(RespError.ClusterDisabled))
        {
            throw new IOException(ShardAdvice.ForNoClusterMode($"{cli.Server}"));
        }

        return reply.IsError ? throw new IOException($"{cli.Server} does not show its shards: {reply}{(reply.Text.AsSpan().StartsWith("NOAUTH"u8) ? " Set REDISCLI_AUTH." : "")}")
            : ShardsTool.Print(reply, Console.Out);
    }
}
