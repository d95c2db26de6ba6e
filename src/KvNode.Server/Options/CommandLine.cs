using System.CommandLine;
using System.CommandLine.Parsing;
using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Server.Admin;

namespace KvNode.Server.Options;

/// <summary>
/// Turns the program's arguments into an <see cref="Invocation"/>. A flag wins over its environment variable, that over the file of
/// <c>--config</c>, that over the default. A wrong value is an error, never a silent default.
/// </summary>
internal sealed class CommandLine
{
    // Parts of the names of variables that are no settings of a node. Kubernetes sets the last two for services such as kvnode-clients.
    private static readonly string[] OtherVariables = ["_CLI_", "_SOURCE_", "_TARGET_", "_SERVICE_", "_PORT"];

    private readonly Option<bool> _help = new("--help", "-h", "-?");
    private readonly Option<bool> _version = new("--version");
    private readonly RootCommand _root = new();
    private readonly Func<string, string?> _environment;
    private readonly SettingFiles _files;
    private readonly FlagSources _sources;
    private readonly FlagTable _flags;
    private readonly FlagSpelling _spelling;

    /// <param name="environment">Looks an environment variable up; null when it is not set.</param>
    /// <param name="files">Null: all files are read as they are.</param>
    public CommandLine(Func<string, string?> environment, SettingFiles? files = null)
    {
        _environment = environment;
        _files = files ?? new SettingFiles();
        _sources = new FlagSources(environment);
        _flags = new FlagTable(_sources, _files);
        var servers = new ServerTools(environment);
        Tools =
        [
            CliArguments.Describe(), ShardsArguments.Describe(),
            servers.Backup(), new RestoreArguments(_flags, environment).Command, new CheckArguments(_flags).Command, new LogArguments(_flags).Command,
            RecoverArguments.Describe(_flags), SalvageArguments.Describe(_flags), ClaimArguments.Describe(_flags), SetAsideArguments.Describe(_flags),
            servers.Sync(), servers.Compare(), servers.MoveSlots(),
            HelpRequests.DescribeCompletion(), HelpRequests.DescribeHelp(),
        ];
        _spelling = new FlagSpelling(Settings, Tools);
        FillRoot();
    }

    /// <summary>The program's name and version, as <c>--version</c> prints it.</summary>
    public static string VersionText { get; } = "kvnode " + ProductVersion.KvNode;

    /// <inheritdoc cref="FlagTable.Settings"/>
    public IReadOnlyList<ISetting> Settings => _flags.Settings;

    /// <summary>The subcommands, in the order of the help.</summary>
    public IReadOnlyList<ToolCommand> Tools { get; }

    /// <summary>The names of all environment variables. Only they tell which namespaces the variables define.</summary>
    public IReadOnlyList<string> Variables { get; init; } = [];

    public HelpPages Pages => field ??= new HelpPages(Settings, Tools);

    /// <summary>The variables that look like settings and are none. Somebody has perhaps mistyped one, and believes that there is a
    /// password.</summary>
    public string[] UnknownVariables(IEnumerable<string> names) =>
    [
        .. names.Where(name => name.StartsWith("KVNODE_", StringComparison.Ordinal)
            && !Settings.Any(setting => setting.Variable == name)
            && !ClusterLines.NamesWith([name]).Any(setting => ISetting.VariableOf(setting) == name)
            && !Array.Exists(OtherVariables, other => name.Contains(other, StringComparison.Ordinal))).Order(StringComparer.Ordinal),
    ];

    public Invocation Parse(string[] arguments)
    {
        var invocation = HelpRequests.Answer(arguments, this) ?? (arguments is [CliArguments.Name, .. var words] ? ParseCli(words) : Parse(arguments, cli: null));
        return invocation is Invocation.Refuse refuse ? Suggestions.Refuse(refuse.Reason, arguments, Pages) with { ShowsCliUsage = refuse.ShowsCliUsage } : invocation;
    }

    /// <summary>Keeps a line that this object has parsed, for a daemon and for CONFIG REWRITE.</summary>
    public StartLine Keep(string[] arguments) => new(arguments, _environment, _files) { Variables = Variables };

    private void FillRoot()
    {
        _root.Options.Clear();
        _root.Directives.Clear();
        foreach (var option in Settings.Cast<Option>().Append(_help).Append(_version))
        {
            _root.Options.Add(option);
        }

        // Each subcommand accepts these. Its help lists those that it uses.
        Option[] shared = [_flags.Config, _flags.Data, _flags.LogDirectory, _flags.Address, _flags.Advertise, _flags.Memory, _flags.WriteBuffer, _flags.Compression, _help];
        foreach (var option in shared)
        {
            option.Recursive = true;
        }

        foreach (var tool in Tools.Where(static tool => tool.Read is not null))
        {
            _root.Subcommands.Add(tool);
        }

        _root.SetAction(static _ => ExitCodes.Ok); // never invoked: with it, the program may be run without a subcommand
    }

    private Invocation ParseCli(string[] words) => CliArguments.TryParse(words, out var cli) ?? Parse(cli.NodeFlags, cli);

    /// <param name="cli">Null: the arguments are the whole line.</param>
    private Invocation Parse(string[] arguments, CliArguments? cli)
    {
        try
        {
            var flags = Settings.Where(static setting => !RedisSettings.ReadsFlag(setting.Flag)).ToDictionary(static setting => setting.Flag[2..], StringComparer.Ordinal);
            var ofRedis = RedisArguments.Split(arguments, flags, word => _root.Subcommands.Any(command => command.Name == word), _files);
            var own = _spelling.Normalize(ofRedis.Rest);
            var path = ConfigFile.Find(own, _flags.Config.Flag, _environment(_flags.Config.Variable));
            _sources.File = ConfigFile.Read(path, ofRedis, _environment, Variables, _files, flags, out var problem);
            return Read(own, problem, cli);
        }
        catch (TextFileException wrong)
        {
            return new Invocation.Refuse(wrong.Message);
        }
    }

    /// <param name="problem">Of the settings that are no flags of KvNode; null if they are sound.</param>
    private Invocation Read(string[] arguments, string? problem, CliArguments? cli)
    {
        var configuration = new ParserConfiguration { EnablePosixBundling = false, ResponseFileTokenReplacer = null };
        var result = CommandLineParser.Parse(_root, arguments, configuration);
        var tool = result.CommandResult.Command as ToolCommand;
        if (result.GetResult(_help) is { Implicit: false })
        {
            return new Invocation.Say(HelpText.Write(Pages.Of(cli is null ? tool?.Name : CliArguments.Name)));
        }

        if (result.GetResult(_version) is { Implicit: false })
        {
            return new Invocation.Say(VersionText + "\n");
        }

        if (problem is not null)
        {
            return new Invocation.Refuse(problem);
        }

        if (result.Errors.Count > 0)
        {
            var cause = _spelling.FindWrongSwitch(arguments, result) ?? FlagAsOperand(result) ?? result.Errors[0].Message;
            return new Invocation.Refuse(WithoutPasswords(cause, arguments));
        }

        if ((MisplacedLogin(result) ?? EmptyOperand(result)) is { } wrongOperand)
        {
            return new Invocation.Refuse(wrongOperand);
        }

        var values = new FlagValues(_flags, _sources, result);
        return tool?.Read?.Invoke(result, values) ?? cli?.For(values.ToOptions(), _environment) ?? ReadExport(result) ?? values.ToNode();
    }

    /// <returns>Null: the line exports no snapshot.</returns>
    private Invocation? ReadExport(ParseResult result)
    {
        var slots = _flags.Slots.ValueIn(result);
        if (result.GetValue(_flags.SnapshotFile) is { Length: > 0 } file)
        {
            return new Invocation.ParseSnapshot(file, result.GetValue(_flags.SnapshotFormat), slots);
        }

        return slots is null ? null : new Invocation.Refuse("--slots belongs to --parse-snapshot; CLUSTER MIGRATESLOTS gives slots to a shard");
    }

    /// <summary>The parser quotes an argument that it does not know.</summary>
    private static string WithoutPasswords(string message, string[] arguments) =>
        arguments.Aggregate(message, static (text, argument) => text.Replace($"'{argument}'", $"'{Passwords.Hide(argument)}'", StringComparison.Ordinal));

    /// <summary>The parser takes an unknown flag, such as redis-cli's <c>-a</c>, for an operand. It then blames the real operand that is left over.</summary>
    private static string? FlagAsOperand(ParseResult result) => result.CommandResult.Children.OfType<ArgumentResult>()
        .SelectMany(static found => found.Tokens)
        .Where(static token => token.Value is ['-', _, ..])
        .Select(static token => $"There is no flag {token.Value.Split('=')[0]}")
        .FirstOrDefault();

    /// <summary>A script's variable that is not set must not pass for the working directory, or for some server.</summary>
    private static string? EmptyOperand(ParseResult result) => result.CommandResult.Children.OfType<ArgumentResult>()
        .Where(static found => found.Tokens.Any(static token => token.Value.Length == 0))
        .Select(static found => $"{found.Argument.Name}: it is empty")
        .FirstOrDefault();

    /// <summary>Messages name files and archives, so an address with a login must not pass for one.</summary>
    private static string? MisplacedLogin(ParseResult result) => result.CommandResult.Children.OfType<ArgumentResult>()
        .Where(static found => found.Argument.Name is not ("A" or "B" or "SERVER"))
        .SelectMany(static found => found.Tokens.Where(static token => Passwords.AreIn(token.Value)).Select(token => $"{found.Argument.Name}: {ValueParsers.NoLogin(token.Value)}"))
        .FirstOrDefault();
}
