using System.CommandLine;

namespace KvNode.Server.Options;

/// <summary>A subcommand with its help. Its arguments and options describe themselves.</summary>
internal sealed class ToolCommand(string name, string summary) : Command(name, summary)
{
    /// <summary>The words behind the name. Null: the arguments, and then flags.</summary>
    public string? Usage { get; init; }

    /// <summary>Further forms of those words.</summary>
    public string[] OtherUsages { get; init; } = [];

    public required string Details { get; init; }

    /// <summary>Command lines without the program's name. A test parses each.</summary>
    public required string[] Examples { get; init; }

    /// <summary>The flags that it inherits from the node and uses.</summary>
    public ISetting[] Inherited { get; init; } = [];

    /// <summary>The arguments and flags that another parser reads.</summary>
    public HelpEntry[] OtherEntries { get; init; } = [];

    /// <summary>Null: the name counts only as the first word, and the parser of the node's flags does not know it.</summary>
    public Func<ParseResult, FlagValues, Invocation>? Read { get; init; }

    public static Argument<string> Operand(string name, string meaning) => new(name) { Description = meaning };

    public static Option<string> Flag(string name, string value, string meaning) => new(name) { HelpName = value, Description = meaning };

    /// <summary>The word <c>true</c> or <c>false</c> may follow it.</summary>
    public static Option<bool> Switch(string name, string meaning) => new(name) { Description = meaning };

    public static Option<bool> BareSwitch(string name, string meaning) => new(name) { Description = meaning, Arity = ArgumentArity.Zero };
}
