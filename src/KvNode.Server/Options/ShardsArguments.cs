using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Shards.Tool;

namespace KvNode.Server.Options;

/// <summary>The help of <c>kvnode shards</c>, and the words of its actions. <see cref="CliArguments"/> turns each address into a connection.</summary>
/// <param name="Order">It has no nodes yet.</param>
/// <param name="LoginFlags">The flags that <c>kvnode cli</c> reads.</param>
internal sealed record ShardsArguments(ShardsOrder Order, string[] LoginFlags, string[] Addresses)
{
    /// <summary>The one action that changes nothing.</summary>
    public const string Check = "check";

    private const string Wait = "--wait";
    private const string Accept = "--accept";

    private static readonly Bounds MemberCounts = new(1, ShardsOrder.DefaultMembers, 9);

    private static Dictionary<string, ObstacleName> Acceptable => Enum.GetValues<ObstacleName>().Where(static name => name != ObstacleName.Data)
        .ToDictionary(static name => name.ToString().ToLowerInvariant(), StringComparer.Ordinal);

    public static HelpEntry[] Actions =>
    [
        new(Check, "ADDRESS", "Lists the obstacles to adding shards, such as requests that shards would refuse. The exit code is 1 if there are any."),
        new("create", "NODE ...", "Forms two or more shards of empty nodes, and gives each an equal share of the slots."),
        new("add", "ADDRESS NODE ...", "Forms new shards of empty nodes, adds them to the cluster at ADDRESS, and rebalances. That cluster need not have shards yet."),
        new("rebalance", "ADDRESS", "Moves slots until each shard has an equal share."),
        new("drain", "NODE ...", "Moves all slots away from the shard of each NODE, and removes that shard."),
    ];

    /// <summary>Each flag with the actions that take it.</summary>
    private static (HelpEntry Flag, string[] Actions)[] Flags =>
    [
        (new("--dry-run", "", "With an action: prints the plan, and changes nothing."), ["create", "add", "rebalance", "drain"]),
        (new(Accept, "NAME,...", $"With check, create and add: goes on in spite of these obstacles: {string.Join(", ", Acceptable.Keys)}."), [Check, "create", "add"]),
        (new("--members", "COUNT", $"With create and add: the nodes of each new shard. Without it, create takes {ShardsOrder.DefaultMembers}, "
            + "and add as many as the shard at ADDRESS has."), ["create", "add"]),
        (new("--no-rebalance", "", "With add: leaves the new shards without slots."), ["add"]),
        (new("--except", "NODE", "With add, rebalance and drain: this node's shard neither gives nor gets slots. It may be repeated."), ["add", "rebalance", "drain"]),
        (new("--keep", "", "With drain: leaves the shards in the cluster, without slots."), ["drain"]),
    ];

    public static ToolCommand Describe() => new(CliArguments.ShardsName, "Show all shards, or create, add, rebalance and drain them.")
    {
        Usage = "[flags] [ADDRESS]",
        OtherUsages = [.. Actions.Select(static action => $"{action.Name} [flags] {action.Value}")],
        OtherEntries =
        [
            .. Actions.Select(static action => action with { Value = "" }),
            .. CliArguments.ConnectionEntries.Select(static entry => entry.Name != Wait ? entry : entry with
            {
                Meaning = $"{entry.Meaning} An action retries a step for so long, by default for {ShardsOrder.DefaultPatience.TotalSeconds} seconds.",
            }),
            .. Flags.Select(static row => row.Flag),
        ],
        Details = "Without an action it shows the slots, members, sizes, backups and moves, and the exit code is 1 if a shard is down. "
            + "An action needs addresses with a host, and HOST:PORT takes TLS and the login from the first URL. "
            + "Start each node with --meet wait. Plain clients use its --balancer-addr, where a load balancer checks /readyz of --http. "
            + "It prints its plan, and the exit code is 1 unless the work is done. After an interruption, run the same command again. "
            + $"{CliArguments.Login} See docs/shards.md.",
        Examples = ["shards 10.0.0.1:4920", "shards add 10.0.0.1:4920 10.0.0.4:4920 10.0.0.5:4920 10.0.0.6:4920", "shards drain --dry-run 10.0.0.4:4920"],
    };

    /// <summary>The first word that is neither a flag nor its value names an action.</summary>
    /// <returns>Null: there is none.</returns>
    public static string? FindAction(string[] words, HelpPage page) =>
        page.WithoutValues(words).FirstOrDefault(static word => !word.StartsWith('-')) is { } first && Array.Exists(Actions, action => action.Name == first) ? first : null;

    /// <param name="words">The words after the subcommand. They have an action that changes the shards.</param>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static string? Read(string[] words, HelpPage page, out ShardsArguments arguments)
    {
        var (flags, operands) = Split(words, page);
        var action = Actions.First(entry => entry.Name == operands[0]);
        var usage = $"write kvnode shards {action.Name} [flags] {action.Value}";
        arguments = new ShardsArguments(new ShardsOrder(Enum.Parse<ShardsAction>(action.Name, ignoreCase: true), []), [], [.. operands.Skip(1)]);
        foreach (var (name, value) in flags)
        {
            var isOfAction = name is "--config" or "--user" or Wait || Array.Exists(Flags, row => row.Flag.Name == name && row.Actions.Contains(action.Name));
            if (!isOfAction)
            {
                return $"{action.Name} has no flag '{name}': {usage}";
            }

            var needsValue = page.FindFlag(name)!.NeedsValue;
            if (needsValue != value is not null)
            {
                return needsValue ? $"{name} needs a value: {usage}" : $"{name} takes no value";
            }

            if (Apply(name, value ?? "", ref arguments) is { } problem)
            {
                return $"{name}: {problem}";
            }
        }

        var isComplete = arguments.Order.Action switch
        {
            ShardsAction.Add => arguments.Addresses.Length >= 2,
            ShardsAction.Rebalance => arguments.Addresses.Length == 1,
            _ => arguments.Addresses.Length >= 1,
        };

        // The tool reaches the other members with the same settings, so a Unix socket is no use.
        var areAddresses = arguments.Addresses.Concat(arguments.Order.Excepted).All(static address => address is [not ('/' or '.'), ..] && address.Contains(':'));
        return isComplete && areAddresses ? null : $"{usage}; an address is HOST:PORT or a URL";
    }

    /// <summary><c>check</c> has the flags and the address of <c>kvnode cli</c>, and also <c>--accept</c>.</summary>
    /// <param name="ofCli">The words without the action and that flag.</param>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static string? ReadCheck(string[] words, out ShardsOrder order, out string[] ofCli)
    {
        var arguments = new ShardsArguments(new ShardsOrder(ShardsAction.Check, []), [], []);
        List<string> rest = [.. words.SelectMany(static word => word.StartsWith($"{Accept}=", StringComparison.Ordinal) ? word.Split('=', 2) : [word])];
        _ = rest.Remove(Check);
        string? problem = null;
        while (problem is null && rest.IndexOf(Accept) is >= 0 and var at)
        {
            problem = Apply(Accept, rest.ElementAtOrDefault(at + 1) ?? "", ref arguments);
            rest.RemoveRange(at, Math.Min(2, rest.Count - at));
        }

        order = arguments.Order;
        ofCli = [.. rest];
        return problem is null ? null : $"{Accept}: {problem}";
    }

    private static (List<(string Name, string? Value)> Flags, List<string> Operands) Split(string[] words, HelpPage page)
    {
        var flags = new List<(string, string?)>();
        var operands = new List<string>();
        for (var at = 0; at < words.Length; at++)
        {
            if (!words[at].StartsWith('-'))
            {
                operands.Add(words[at]);
            }
            else if (words[at].Split('=', 2) is [var name, var value])
            {
                flags.Add((name, value));
            }
            else if (page.FindFlag(words[at]) is { NeedsValue: true } && at + 1 < words.Length)
            {
                flags.Add((words[at], words[at + 1]));
                at++;
            }
            else
            {
                flags.Add((words[at], null));
            }
        }

        return (flags, operands);
    }

    /// <returns>Null when the value is sound, otherwise what is wrong.</returns>
    private static string? Apply(string flag, string value, ref ShardsArguments arguments)
    {
        var number = 0;
        ObstacleName[] names = [];
        var problem = flag switch
        {
            "--members" => ValueParsers.Number(MemberCounts)(value, out number),
            Wait => ValueParsers.Number(Limits.CliWaitSeconds)(value, out number),
            "--except" when ServerAddress.IsUrl(value) => ServerAddress.ProblemOf(value),
            Accept => ReadNames(value, out names),
            _ => null,
        };
        if (problem is not null)
        {
            return problem;
        }

        var order = arguments.Order;
        arguments = flag switch
        {
            "--dry-run" => arguments with { Order = order with { IsDryRun = true } },
            "--members" => arguments with { Order = order with { Members = number } },
            "--no-rebalance" => arguments with { Order = order with { MovesNoSlots = true } },
            "--except" => arguments with { Order = order with { Excepted = [.. order.Excepted, HostAndPortOf(value)] } },
            Accept => arguments with { Order = order with { Accepted = [.. order.Accepted, .. names] } },
            "--keep" => arguments with { Order = order with { KeepsShards = true } },
            Wait => arguments with { Order = order with { Patience = TimeSpan.FromSeconds(number) } },
            _ => arguments with { LoginFlags = [.. arguments.LoginFlags, flag, value] },
        };
        return null;
    }

    /// <summary>Members are known by these two alone, and a message must not show the password of a URL.</summary>
    private static string HostAndPortOf(string address) =>
        ServerAddress.IsUrl(address) ? ServerAddress.WithoutLogin(address).Split("://")[^1] : address;

    /// <returns>Null when each name is sound, otherwise what is wrong.</returns>
    private static string? ReadNames(string list, out ObstacleName[] names)
    {
        var words = list.Split(',');
        names = Array.ConvertAll(words, Acceptable.GetValueOrDefault);
        return Array.Find(words, static word => !Acceptable.ContainsKey(word)) is { } unknown
            ? $"it takes a list of {string.Join(", ", Acceptable.Keys)}, and not '{unknown}'" : null;
    }
}
