using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>The facts of a row from which <see cref="CommandCost"/> estimates a call. The default fits a command whose keys and arguments show its work.</summary>
internal readonly struct CostRules()
{
    /// <summary>The command's work, in the unit of <see cref="CommandCost"/>; null when the lengths of its arguments,
    /// of its keys' values and of its reply show it.</summary>
    public CommandWork? Work { get; init; }

    /// <summary>A read whose estimate would walk the same items as the read itself. On a socket loop it ends by itself when it turns out long, by the
    /// limits of its reply or by a <see cref="LongWalkException"/>. So only its other ways ask for the <see cref="Work"/>.</summary>
    public bool EndsIfLong { get; init; }

    /// <summary>Instead of <see cref="Work"/>, for a write that only an option makes long. Calls without the option need no estimate.</summary>
    public OptionWork? OptionWork { get; init; }

    /// <summary>A write with more arguments has its cost estimated, <see cref="Work"/> included.</summary>
    public int PlainArgumentsMax { get; init; } = CommandCost.FewArguments;

    /// <summary>A write that the thread which serves the clients never applies: it runs or compiles a script, and nobody knows before how
    /// long that takes.</summary>
    public bool AppliesSlowly { get; init; }

    /// <summary>Whether the reply of a write is the whole string of its key. Null for most.</summary>
    public Func<CommandArgs, bool>? ReturnsString { get; init; }

    /// <summary>It reads and deletes as a pop does, but its reply has nothing of what it takes.</summary>
    public bool HasShortReply { get; init; }

    /// <summary>Whether a write stores without looking at what its keys hold, so that it needs no page of the disk. Null for most.</summary>
    public Func<CommandArgs, bool>? IsBlind { get; init; }

    /// <summary>Names the records that it reads beside its keys. Null: of a collection it reads at most the first and the last items.</summary>
    public RecordFinder? Records { get; init; }

    /// <summary>It does not go through the items of a collection, or only through a few of them.</summary>
    public bool LeavesItems { get; init; }

    /// <summary>Whether it goes through no other items than those that it removes, so that nobody can make it go through the same ones
    /// again; null: it does.</summary>
    public Func<CommandArgs, bool>? PassesRemovedOnly { get; init; }

    /// <summary>A write that has a budget, although it touches only one element of each key. The thread that serves the clients may apply it.</summary>
    public bool TouchesOneItem { get; init; }

    /// <summary>A write that looks at only a few bytes of a string, however long that is, as INCR does.</summary>
    public bool ReadsFewBytes { get; init; }

    /// <summary>A write that stores a string's old bytes again, or bytes that its arguments only stand for: however short it is, it
    /// costs them in memory and time.</summary>
    public bool CopiesValue { get; init; }

    /// <summary>The parts of the string at its first key that it touches; null: all of it, if it reads values.</summary>
    public PartFinder? Parts { get; init; }

    /// <summary>How long a string may become because a number in the arguments says so; null for most.</summary>
    public Func<CommandArgs, long>? LengthAfter { get; init; }

    /// <summary>How long a string of this length may be after the command; null: no longer than it was, or than the arguments say.</summary>
    public Func<CommandArgs, long, long>? GrownLength { get; init; }

    /// <summary>Its work is the product of the lengths of two strings.</summary>
    public bool MultipliesLengths { get; init; }
}

internal delegate long CommandWork(CommandArgs args, KeyspaceView view);

/// <param name="IsGiven">False when a glance at the arguments shows that the command is short.</param>
internal sealed record OptionWork(Func<CommandArgs, bool> IsGiven, CommandWork Work);
