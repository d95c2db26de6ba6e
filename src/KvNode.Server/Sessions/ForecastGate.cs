using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Follows one client of a cluster without shards, and notes each request that shards would refuse in the <see cref="RefusalForecast"/>.
/// The gate itself refuses nothing. The commands within scripts are noted where they run.</summary>
internal sealed class ForecastGate(SessionServices services, ClientState client)
{
    // The watched keys and the queued commands, each kind once.
    private readonly List<string> _examples = [];
    private TransactionKeys _transaction;

    // The rule at the first WATCH or MULTI. Slots by two rules cannot be compared, so a transaction across a change is not judged.
    private SpreadRule? _firstRule;

    /// <summary>The gate calls it before the command runs or is queued.</summary>
    public void Look(CommandSpec spec, CommandArgs args)
    {
        var state = services.Executor.State;
        var scope = new KeyScope(state.SpreadKeys, client.Info.Database, state.LooseKeys);
        var step = (spec as TransactionCommand)?.Step;
        if (step is TransactionStep.Watch or TransactionStep.Begin)
        {
            _firstRule ??= scope.Rule;
        }

        if (step is TransactionStep.Execute or TransactionStep.Discard || spec.Name == "RESET" || (spec.Name == "UNWATCH" && !client.Queued.IsOpen))
        {
            EndTransaction(step == TransactionStep.Execute && client.Queued.IsOpen, scope.Rule);
        }
        else if (step == TransactionStep.Watch)
        {
            _ = _transaction.AddWatch(spec, args, scope);
            AddExample(RequestExample.Of(spec, args, scope));
        }
        else if (step == TransactionStep.Begin)
        {
            AddExample("MULTI");
        }
        else if (client.Queued.IsOpen)
        {
            Queue(spec, args, scope);
        }
        else if (RefusalOf(spec, args, scope) is { } error)
        {
            services.Stats.Forecast.Add(RequestExample.Of(spec, args, scope), error);
        }
    }

    /// <summary>Notes a client that uses a spread key at a data port. READONLY is a command of Redis Cluster, so its sender is taken to follow redirects.</summary>
    public void LookAtDataPort(CommandSpec spec, CommandArgs args, int database)
    {
        foreach (var at in new KeyPositions(spec, args))
        {
            if (!client.Reader.IsReadOnly && services.Executor.State.SpreadKeys.IsSpread(database, args[at]))
            {
                services.Stats.Forecast.DataPortClient = client.Info.RemoteAddress;
            }
        }
    }

    private string? RefusalOf(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        if (spec.Crossing == Crossing.DataPort)
        {
            return client.Info.IsAtBalancerPort ? CrossingRules.OfDataPort(spec) : null;
        }

        if (ShardCheck.Of(spec, args, scope.Rule, scope.Database, ClusterLevel.OfThisProgram).Unsupported is { } unsupported)
        {
            return unsupported;
        }

        return spec.Crossing switch
        {
            Crossing.Deletion => CrossingRules.RefusalOfDeletion(spec, args, scope),
            Crossing.Subscription => null,
            _ => CrossingRules.RefusalOfKeys(spec, args, scope, CallKeys.Of(spec, args, scope)),
        };
    }

    private void Queue(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var example = RequestExample.Of(spec, args, scope with { Database = _transaction.Database ?? scope.Database });
        if (_transaction.RefusalToQueue(spec, args, scope) is { } error)
        {
            services.Stats.Forecast.Add($"MULTI; {example}", error);
            return;
        }

        _transaction.Add(spec, args, scope, services.Executor.State.Databases);
        AddExample(example);
    }

    private void EndTransaction(bool executes, SpreadRule rule)
    {
        if (executes && rule.Text == _firstRule?.Text && _transaction.RefusalToExecute(rule) is { } error)
        {
            services.Stats.Forecast.Add($"{string.Join("; ", _examples)}; EXEC", error);
        }

        _transaction = default;
        _firstRule = null;
        _examples.Clear();
    }

    private void AddExample(string example)
    {
        if (_examples.Count < CommandLimits.ForecastWordsMax && !_examples.Contains(example))
        {
            _examples.Add(example);
        }
    }
}
