using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>Brings the cluster back after an incident. It starts the machines, and otherwise does only what their logs say.</summary>
internal sealed class Operator(Day day)
{
    private const int CommandsMax = 8;

    /// <summary>For so long the first machines are left alone, if they need not serve.</summary>
    private static readonly TimeSpan Glance = TimeSpan.FromSeconds(2.5);

    /// <summary>The operator takes the last resort of a waiting node when the logs have named the same commands for so long.</summary>
    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(3);

    private readonly Losses _losses = new(day.Machines);
    private readonly int _choice = day.Random.Next(60);
    private int _commands;
    private bool _hasNewCluster;
    private string _standing = "";
    private TimeSpan _standingSince;

    /// <summary>The cluster may go on without some acknowledged writes, so a sound member may contradict it.</summary>
    public bool MayFork { get; private set; }

    private TimeSpan Lookup => TimeSpan.FromSeconds(day.Names.LookupSeconds);

    /// <param name="late">These machines start only when the others serve or wait.</param>
    /// <param name="meanwhile">Runs before that, if the others serve.</param>
    public void Recover(Machine[] late, Action? meanwhile = null)
    {
        MayFork = _losses.MayBeLost(day.Ledger.Tick());
        day.Say($"{day.Ledger.Reopen(_losses.MayBeLost)} acknowledged writes may be lost");
        var order = day.Machines.ToArray();
        day.Random.Shuffle(order);
        foreach (var machine in order.Except(late))
        {
            day.Start(machine);
            Thread.Sleep(day.Random.GetItems([0, 0, 100, 700], 1)[0]);
        }

        if (late.Length > 0 && DoFirstOnesServe())
        {
            _ = day.Write(5);
            meanwhile?.Invoke();
        }

        day.Start(order);
        for (var isWhole = false; !isWhole;)
        {
            // Each command gets the whole patience.
            var commands = _commands;
            day.UntilDespiteExits(
                () => (isWhole = IsWholeAfterAdvice()) || _commands > commands,
                () => $"the cluster does not come back. Its advice is missing, is needless, or could make two clusters: {_standing}");
        }

        day.RequireOneSoundCluster();
    }

    /// <summary>A sound majority must serve without the others. Any other set gets a moment, in which it may go wrong.</summary>
    private bool DoFirstOnesServe()
    {
        var sound = Array.FindAll(day.Started, static machine => machine.Volume is { IsSound: true, HasNewName: false });
        var mustServe = !MayFork && sound.Length >= day.Majority;
        var serves = false;
        TimeSpan? since = null;
        day.UntilDespiteExits(
            () =>
            {
                RequireSoundOnesAlive();
                var running = Array.FindAll(day.Started, static machine => !machine.HasExited);
                since ??= !day.Names.IsStale && Array.TrueForAll(running, static machine => machine.TryInfo() is not null) ? Stalls.Clock : null;
                serves = running.Length == day.Started.Length && Array.TrueForAll(running, static machine => machine.Serves());
                return serves || (Stalls.Clock - since > Glance + (2 * Lookup) && (!mustServe || Array.TrueForAll(sound, static machine => machine.Serves())));
            },
            () => $"the sound majority {Day.ListOf(sound)} does not serve");
        day.Say($"{Day.ListOf(day.Started)} {(serves ? "serve" : "do not all serve")}");
        return serves;
    }

    private void RequireSoundOnesAlive()
    {
        var exited = Array.Find(day.Machines, static machine => machine.HasExited && machine.Volume.IsSound);
        Day.Require(MayFork || exited is null, $"{exited} has exited, although its volume is sound");
    }

    private bool IsWholeAfterAdvice()
    {
        RequireSoundOnesAlive();
        if (Array.Find(day.Machines, static machine => machine.HasExited) is { } exited)
        {
            var code = exited.Process!.WaitForExit();
            var advice = Advice.Of(exited);
            Day.Require(advice is not null, $"{exited} exits with {code}, and names no command");
            Day.Require(!advice.MakesCluster, $"{exited} exits with {code}, and advises a new cluster without a word from the others");
            Day.Require(MayNeedCommand(exited), $"{exited} exits with {code}, although the cluster can recover by itself");
            day.Say($"{exited} exits with {code}");
            Follow(advice);
            return false;
        }

        var idle = Array.FindAll(day.Machines, static machine => !machine.Serves());
        if (idle.Length == 0)
        {
            _standing = "all nodes serve, but they are not exactly the voters";
            return Array.TrueForAll(day.Machines, machine => machine.TryInfo() is { } info && info.Members == day.Machines.Length && info.Voters == info.Members);
        }

        Advice[] standing = [.. idle.Select(Advice.Of).OfType<Advice>()];
        if (HasLasted($"[{Day.ListOf(idle)}] do not serve, and the logs say [{string.Join("; ", standing.Select(static advice => advice.Gist))}]"))
        {
            FollowOneOf(standing);
        }

        return false;
    }

    /// <summary>An old copy under a new name needs the operator's word, because its original may be alive behind a partition.</summary>
    private bool MayNeedCommand(Machine machine)
    {
        var isCopyElsewhere = machine.Volume is { RestoredTo: not null, HasNewName: true };
        return machine.Volume.MayNeedCommand || (!_losses.MustNewestLead && (MayFork || isCopyElsewhere || !_losses.HasSoundMajority));
    }

    private bool HasLasted(string text)
    {
        if (text != _standing || day.Names.IsStale || Array.Exists(day.Machines, static machine => machine.TryInfo() is null))
        {
            _standing = text;
            _standingSince = Stalls.Clock;
        }

        return Stalls.Clock - _standingSince > Calm + (3 * Lookup);
    }

    /// <summary>Advice that could make two clusters is never followed. If it lasts, the day fails with it.</summary>
    private void FollowOneOf(Advice[] standing)
    {
        var allowed = Array.FindAll(standing, advice => MayNeedCommand(advice.Machine));
        if (!Array.Exists(standing, static advice => advice.MakesCluster))
        {
            if (Array.FindAll(allowed, static advice => !advice.ComesSecond) is [_, ..] choices)
            {
                Follow(choices[(_choice + _commands) % choices.Length]);
            }

            return;
        }

        var joiners = Array.FindAll(allowed, static advice => advice.ComesSecond);
        var others = day.Machines.Where(machine => !machine.Volume.IsLost && !Array.Exists(joiners, advice => advice.Machine == machine)).ToArray();
        if (Array.FindAll(allowed, static advice => advice.MakesCluster) is [var founder] && others is [_])
        {
            Day.Require(!_hasNewCluster, $"{founder.Machine} advises a second new cluster");
            _hasNewCluster = true;
            Array.ForEach([founder, .. joiners], Follow);
        }
    }

    private void Follow(Advice advice)
    {
        var machine = advice.Machine;
        Day.Require(++_commands <= CommandsMax, "the advice goes in a circle");
        machine.Stop(isClean: true);
        day.Say($"as the log says, at {advice}");
        if (advice.Path.Length > 0)
        {
            Day.Require(advice.Path.StartsWith(machine.Data + "/", StringComparison.Ordinal), $"{advice.Path} is not on the volume of {machine}");
            _ = Tool.RunOk("rm", ["-r", advice.Path]);
        }
        else
        {
            Run(machine, advice.Words);
        }

        day.Start(machine);
        _standing = "";
    }

    private void Run(Machine machine, string words)
    {
        var start = new ChildStart { Program = Repository.NodeBinary, Arguments = words.Split(' '), Environment = day.VariablesOf(machine), WorkingDirectory = day.Folder };
        using var tool = new ChildProcess(start);
        var code = tool.WaitForExit(TimeSpan.FromMinutes(1));
        Day.Require(code == ExitCodes.Success, $"the command ends with {code}: {tool.OutputText}{tool.ErrorText}");
    }
}
