using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>The setting <c>work-budget</c> in the units of a <see cref="WorkMeter"/>.</summary>
/// <param name="Milliseconds">About so long Redis would take.</param>
/// <param name="Memory">It lowers the bytes that the setting allows.</param>
internal readonly record struct WorkBudget(long Milliseconds, MemoryBound Memory)
{
    public const string SettingName = "work-budget";

    private const long UnitsPerMillisecond = 1_000_000;

    /// <summary>A user's rule has lowered the setting.</summary>
    public bool IsOfUser { get; private init; }

    public long WorkMax => Milliseconds * UnitsPerMillisecond;

    public long BytesMax => Math.Min(Milliseconds * CommandLimits.BudgetBytesPerMillisecond, Memory.Bytes);

    public static WorkBudget In(KeyspaceView view, MemoryBound memory) => new(ClusterSettings.In(view).WorkBudgetMs, memory);

    /// <summary>A loop that calls no command never meets the meter, so a user's rule lowers <c>script-steps</c> by the same factor as this budget.</summary>
    /// <param name="userMs">The user's rule; 0: it has none.</param>
    public static long StepsOf(ClusterSettings settings, long userMs) => userMs > 0 && userMs < settings.WorkBudgetMs
        ? Math.Max(CommandLimits.ScriptSteps.Min, settings.ScriptSteps * userMs / settings.WorkBudgetMs)
        : settings.ScriptSteps;

    /// <inheritdoc cref="StepsOf" path="/param"/>
    public WorkBudget LoweredTo(long userMs) => userMs > 0 && userMs < Milliseconds ? this with { Milliseconds = userMs, IsOfUser = true } : this;

    /// <summary>The error for a command that has met the end of the budget.</summary>
    /// <param name="step">The kind of step that the budget was for.</param>
    /// <param name="client">The refusal counts for its user. Null: the client is at another node, or the caller counts.</param>
    public byte[] Refusal(CommandSpec command, OverBudgetException cause, BudgetStep step, ClientInfo? client)
    {
        client?.CountRefusal();
        var code = step == BudgetStep.Transaction ? "EXECABORT Transaction discarded because of:" : "ERR";
        var what = cause.IsMemory ? $"more than the {BytesMax} bytes of memory" : "more work than";
        var (source, remedy) = IsOfUser ? ("the user's rule", "the rule with ACL SETUSER") : ("the setting", "the setting with CONFIG SET");
        var allows = cause.IsMemory ? $"that {source} {SettingName}" : $"{source} {SettingName}";
        var effect = step == BudgetStep.Read ? "" : ", so nothing was changed";
        return Encoding.UTF8.GetBytes(cause.IsMemory && BytesMax == Memory.Bytes
            ? $"{code} '{command.DisplayName}' needs more than {MemoryBound.Describe(BytesMax)}{effect}; {MemoryBound.Remedy}"
            : $"{code} '{command.DisplayName}' needs {what} {allows} ({Milliseconds}) allows{effect}; "
                + $"split the work into smaller steps, or raise {remedy}");
    }
}

/// <summary>The commands that share one <see cref="WorkBudget"/>.</summary>
internal enum BudgetStep
{
    /// <summary>One write, which may be a script.</summary>
    Write,

    /// <summary>The writes of a transaction.</summary>
    Transaction,

    /// <summary>A script that only reads, or the reads of a transaction.</summary>
    Read,
}
