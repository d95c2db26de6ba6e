using KvNode.Commands.Settings;
using KvNode.Commands.Table;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Compares the <see cref="ModuleSettings"/> of a source with those of the server that gets its writes. The thread that follows the source calls it.</summary>
/// <remarks>Redis replicates a client's plain command, such as <c>TS.ADD k 1 1</c>, and each server gives the new key the options of its own settings. So a source
/// with a retention and a target without one drift apart, and no reply shows it. No link changes a setting, so the operator has to hear of the difference.
/// Redis does not replicate CONFIG SET either, so the check is repeated while the modules are in use.</remarks>
/// <param name="readSource">Gets whether the stream has had a write of a module. Any thread.</param>
/// <param name="readTargets">Returns each server that takes the writes. Any thread.</param>
/// <param name="report">Gets the present problem after each check; empty: there is none.</param>
internal sealed class ModuleSettingsCheck(Func<bool, ServerModules> readSource, Func<ServerModules[]> readTargets, Action<string> report)
{
    private const int ValueLengthMax = 200;

    private readonly HashSet<RedisModule> _written = [];

    // The result of a check in the background, until Poll takes it.
    private volatile string? _found;
    private bool _isChecking;
    private bool _isWanted;
    private long _dueAtMs;

    public int PeriodMs { get; init; } = TransferLimits.ModuleSettingsPeriodMilliseconds;

    /// <summary>Checks now, and waits for the servers.</summary>
    public void Run() => Take(Compare([.. _written]));

    /// <summary>The stream has this command next. A module's first one waits for a check, because the target's refusal of it may end the link.</summary>
    public void Note(CommandSpec? command)
    {
        for (var i = 0; command is not null && i < RedisModule.All.Count; i++)
        {
            if (RedisModule.All[i].HasCommand(command.Name))
            {
                if (_written.Add(RedisModule.All[i]))
                {
                    Run();
                }

                _isWanted = true;
            }
        }
    }

    /// <summary>Repeats the check after further writes, and while there is a problem. That runs on another thread, so the stream does not wait for it.</summary>
    public void Poll()
    {
        if (_found is { } problem)
        {
            _found = null;
            _isChecking = false;
            Take(problem);
        }

        if (_isWanted && !_isChecking && Environment.TickCount64 >= _dueAtMs)
        {
            _isWanted = false;
            _isChecking = true;
            RedisModule[] written = [.. _written];
            NodeWork.NewThread("kv-modules", () => _found = Compare(written)).Start();
        }
    }

    private static string Describe(ServerModules source, ServerModules target, RedisModule[] written)
    {
        var differences = new List<string>();
        var unknown = new List<string>();
        foreach (var module in RedisModule.All)
        {
            differences.AddRange(
                from row in module.Rows
                let values = (Source: source.ValueOf(row), Target: target.ValueOf(row))
                where values is (not null, not null) && values.Source != values.Target
                select $"{row.Name} is {Quote(values.Source!)} at the source and {Quote(values.Target!)} at the target");

            // A KvNode names all options in its stream, so unknown values do no harm.
            var isInUse = !source.IsKvNode && (written.Contains(module) || (source.Has(module) && target.Has(module)));
            var (name, server) = module.Rows.Any(row => source.ValueOf(row) is null) ? ("source", source) : ("target", target);
            if (isInUse && module.Rows.Any(row => server.ValueOf(row) is null))
            {
                unknown.Add($"{module.Prefix}-* cannot be read at the {name} ({server.Reason})");
            }
        }

        if (source.IsKvNode && differences.Count > 0)
        {
            differences.Add("copied keys get the source's options, so this matters only after the cutover");
        }

        return PrintableText.Of(string.Join("; ", differences.Concat(unknown)));
    }

    private static string Quote(string value) => $"'{value[..Math.Min(value.Length, ValueLengthMax)]}'";

    private string Compare(RedisModule[] written)
    {
        var source = readSource(written.Length > 0);
        var targets = source.HasAny || written.Length > 0 ? readTargets() : [];
        return targets.Select(target => Describe(source, target, written)).FirstOrDefault(static text => text.Length > 0) ?? "";
    }

    private void Take(string problem)
    {
        _dueAtMs = Environment.TickCount64 + PeriodMs;
        _isWanted |= problem.Length > 0;
        report(problem);
    }
}
