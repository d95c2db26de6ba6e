using System.CommandLine;
using KvNode.Commands.Settings;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary><c>kvnode restore --into</c>, and the flags that need it.</summary>
internal sealed class PutBackArguments(Func<string, string?> environment)
{
    public Option<string> Into { get; } = ToolCommand.Flag("--into", "ADDRESS", $"Puts the keys of `--only` back into this running cluster: {ServerTools.AddressForms}");

    public Option<string[]> Only { get; } = Repeated("--only", "PREFIX", "With `--into`: takes the keys with this prefix. It may be given more than once.");

    public Option<string[]> Except { get; } = Repeated("--except", "PREFIX", "With `--into`: leaves out the keys with this prefix. It may be given more than once.");

    public Option<string[]> Rename { get; } = Repeated("--rename", "OLD=NEW", "With `--into`: replaces the key prefix OLD.");

    public Option<string[]> Database { get; } = Repeated("--database", "FROM=TO", "With `--into`: maps one database to another.");

    public Option<bool> Replace { get; } = ToolCommand.BareSwitch("--replace", "With `--into`: overwrites the keys that exist. Otherwise they stay.");

    public Option<bool> DryRun { get; } = ToolCommand.BareSwitch("--dry-run", "With `--into`: counts the keys, names some, and changes nothing.");

    public Option<bool> List { get; } = ToolCommand.BareSwitch("--list", "With `--into`: prints a line for each key, with its result.");

    public Option<bool> AllowEarly { get; } = ToolCommand.BareSwitch("--allow-early", "With `--into`: takes a time that lacks writes before a deletion.");

    public Option<bool> OneShard { get; } = ToolCommand.BareSwitch("--one-shard", "With `--into`: takes only the keys of the shard of `--history`, or of a file.");

    /// <param name="order">Null: the line has no <c>--into</c>, or is wrong.</param>
    /// <returns>Null when the flags are sound; otherwise what is wrong.</returns>
    public string? Read(ParseResult result, out PutBackOrder? order)
    {
        order = null;
        if (result.GetValue(Into) is not { } address)
        {
            Option[] others = [Only, Except, Rename, Database, Replace, DryRun, List, AllowEarly, OneShard];
            return Array.Find(others, option => result.GetResult(option) is { Implicit: false }) is { } given
                ? $"{given.Name} needs --into with the address of a running cluster. Without it, a restore builds a new cluster of all keys"
                : null;
        }

        if (ServerAddress.ProblemOf(address) is { } wrongAddress)
        {
            return $"--into: {wrongAddress}";
        }

        if (ReadRules(result, out var rules) is { } wrongRule)
        {
            return wrongRule;
        }

        var target = ServerAddress.Require(address).WithLogin(environment("KVNODE_TARGET_USER"), environment("KVNODE_TARGET_PASSWORD"));
        target = target.Password.Length > 0 ? target : target.WithLogin(user: null, environment("REDISCLI_AUTH"));
        order = new PutBackOrder(target, rules)
        {
            Replaces = result.GetValue(Replace),
            IsDryRun = result.GetValue(DryRun),
            ListsKeys = result.GetValue(List),
            AllowsEarlyTime = result.GetValue(AllowEarly),
        };
        return null;
    }

    private static Option<string[]> Repeated(string name, string value, string meaning) => new(name) { HelpName = value, Description = meaning };

    /// <summary>People write a prefix as they did in PDEL or in <c>spread-keys</c>.</summary>
    private static string WithoutStar(string prefix) => prefix.EndsWith('*') ? prefix[..^1] : prefix;

    private string? ReadRules(ParseResult result, out SyncPair rules)
    {
        rules = new SyncPair("archive", "target");
        List<string> words = [rules.Source, rules.Target];
        foreach (var option in (Option<string[]>[])[Only, Except, Rename, Database])
        {
            foreach (var value in result.GetValue(option) ?? [])
            {
                words.AddRange(option.Name, value);
                if (SyncPair.TryParse(words, out rules) is not null)
                {
                    return $"{option.Name}: '{value}' is no {option.HelpName}{(option == Database ? ", or maps its database a second time" : "")}";
                }
            }
        }

        rules = rules with
        {
            Only = [.. rules.Only.Select(WithoutStar)],
            Except = [.. rules.Except.Select(WithoutStar)],
            Renames = [.. rules.Renames.Select(static pair => (WithoutStar(pair.Source), WithoutStar(pair.Target)))],
        };
        return rules.Only.Count == 0 ? "--into needs --only with the prefix of the keys to put back. --only '*' takes all keys" : null;
    }
}
