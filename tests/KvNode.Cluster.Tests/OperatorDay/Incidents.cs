namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>The first incident of a day is the one whose number is the seed modulo their count.</summary>
internal enum Incident
{
    OldCopyBesideLaggards,
    RestoredMajorityUsesTermsAgain,
    AllRestoredUnderNewNames,
    AllRestoredAndNewestStartsLast,
    MinorityFromOldSnapshots,
    BitInOldSegmentOfLeader,
    BitInEntryThatStoreLacks,
    BitInSeats,
    BitInIdentity,
    BitInAnyFile,
    LostVolumes,
    RestartAtNewAddresses,
    Anything,
}

/// <summary>Draws an incident on a sound cluster, and has the <see cref="Operator"/> recover from it.</summary>
internal sealed class Incidents(Day day)
{
    private readonly Harms _harms = new(day);

    private Random Random => day.Random;

    private int Minority => day.Majority - 1;

    /// <returns>False: a flipped bit may remain unnoticed, so the oracle could not judge a further incident.</returns>
    public bool Run(Incident incident)
    {
        day.Say($"--- {incident}");
        var machines = Shuffled(day.Machines);
        var (late, meanwhile) = Cause(incident, machines);
        var volumes = Array.ConvertAll(machines, static machine => machine.Volume);
        var onCall = new Operator(day);
        onCall.Recover(late, meanwhile);

        // A snapshot of another history or of other members would be the copy of a foreign cluster.
        if (onCall.MayFork || Array.Exists(volumes, static volume => volume.IsLost || volume.HasNewName))
        {
            _harms.Snapshots.Clear();
        }

        Array.ForEach(machines, static machine => machine.Volume = machine.Volume.Healed());
        return incident != Incident.BitInOldSegmentOfLeader && !Array.Exists(volumes, static volume => volume.IsDamaged);
    }

    private Aftermath Cause(Incident incident, Machine[] machines) => incident switch
    {
        Incident.OldCopyBesideLaggards => HarmBesideLaggards(machines, PrepareRestore(machines[0])),
        Incident.RestoredMajorityUsesTermsAgain => RestoreMajority(machines),
        Incident.AllRestoredUnderNewNames => RestoreAll(machines, Place.NewName),
        Incident.AllRestoredAndNewestStartsLast => RestoreAll(machines, AtOwnName()),
        Incident.MinorityFromOldSnapshots => RestoreMinority(machines),
        Incident.BitInOldSegmentOfLeader => DamageOldSegment(machines),
        Incident.BitInEntryThatStoreLacks => HarmBesideLaggards(machines, written => DamageEntry(machines[0], written[0])),
        Incident.BitInSeats => HarmBesideLaggards(machines, _ => _harms.FlipInFile(machines[0], "seats"), needsEvidence: true),
        Incident.BitInIdentity => HarmBesideLaggards(machines, _ => _harms.FlipInFile(machines[0], "identity")),
        Incident.BitInAnyFile => DamageAnyFiles(machines),
        Incident.LostVolumes => LoseVolumes(machines),
        Incident.RestartAtNewAddresses => RestartAtNewAddresses(machines),
        _ => DoAnything(machines),
    };

    private Action<int[]> PrepareRestore(Machine machine)
    {
        var snapshot = TakeSnapshot(machine);
        var place = Random.Next(3) == 0 ? Place.NewDirectory : Place.InPlace;
        day.WriteUntilKnown();
        return _ => _harms.Restore(snapshot, place);
    }

    /// <summary>A bare majority acknowledges writes, and dies. The first machine is harmed, and starts with those that have missed the writes.</summary>
    private Aftermath HarmBesideLaggards(Machine[] machines, Action<int[]> harm, bool needsEvidence = false)
    {
        if (needsEvidence)
        {
            day.WriteUntilKnown();
        }

        day.Stop(machines[day.Majority..]);
        var written = day.Write();
        day.Stop(isClean: false, machines);
        harm(written);
        return new Aftermath(machines[1..day.Majority]);
    }

    private void DamageEntry(Machine machine, int write)
    {
        _harms.FlipInLog(machine, write);
        machine.Volume = machine.Volume with { IsDamaged = true, HasDamagedData = true };
    }

    /// <summary>The restored majority holds about as many elections as the others have seen since the snapshots.</summary>
    private Aftermath RestoreMajority(Machine[] machines)
    {
        // In an idle cluster, both histories begin their next term at the same index.
        var isIdle = Random.Next(3) != 0;
        if (isIdle)
        {
            day.PauseWrites();
        }

        var snapshots = isIdle ? _harms.TakeSnapshots(machines[..day.Majority]) : Array.ConvertAll(machines[..day.Majority], TakeSnapshot);
        var elections = Random.GetItems([1, 1, 2, 3], 1)[0];
        var laterElections = Random.GetItems([elections - 1, elections - 1, elections], 1)[0];
        day.ElectOthers(elections);
        day.Stop(isClean: false, machines);
        Array.ForEach(snapshots, snapshot => _harms.Restore(snapshot, AtOwnName()));
        return new Aftermath(machines[day.Majority..], () => day.ElectOthers(laterElections));
    }

    private Aftermath RestoreAll(Machine[] machines, Place place)
    {
        // The first machines elect without the newest only if none knows that another was further.
        var areFirstTogether = Random.Next(4) < (place == Place.NewName ? 1 : 3);
        var together = areFirstTogether ? machines.Length - 1 : 1;
        List<Snapshot> snapshots = [.. _harms.TakeSnapshots(machines[..together])];
        foreach (var machine in machines[together..])
        {
            if (Random.Next(2) == 0)
            {
                day.WriteUntilKnown();
            }

            _ = day.Write();
            snapshots.AddRange(_harms.TakeSnapshots(machine));
        }

        _ = day.Write();
        day.Stop(isClean: false, machines);
        snapshots.ForEach(snapshot => _harms.Restore(snapshot, place));
        return new Aftermath(place == Place.NewName && Random.Next(2) == 0 ? [] : machines[^1..]);
    }

    private Aftermath RestoreMinority(Machine[] machines)
    {
        var restored = machines[..Random.Next(1, Minority + 1)];
        var snapshots = Array.ConvertAll(restored, machine => _harms.Snapshots.Find(snapshot => snapshot.Machine == machine) ?? TakeSnapshot(machine));
        day.ElectOthers(Random.Next(2));
        day.WriteUntilKnown();
        day.Stop(restored);
        Array.ForEach(snapshots, snapshot => _harms.Restore(snapshot, Random.Next(5) == 0 ? Place.NewName : AtOwnName()));
        return new Aftermath([]);
    }

    /// <summary>The last machine needs the damaged segment to catch up, and the quorum needs that machine. The leader has lost no promise, so it counts as sound.</summary>
    private Aftermath DamageOldSegment(Machine[] machines)
    {
        var leader = machines[0];
        day.Stop(machines[^1]);
        var old = day.Write(60, bytes: 16 << 10);
        var index = day.InfoOf(leader).Commit;
        _ = day.Write(160, bytes: 16 << 10);
        day.Until(() => leader.TryInfo("persistence") is { } info && ulong.Parse(info.Fields["store_durable_index"]) >= index, $"{leader} does not flush");
        day.Elect(leader);
        _harms.FlipInLog(leader, old[Random.Next(60)]);
        day.Stop(machines[1..day.Majority]);
        return new Aftermath(machines[1..day.Majority]);
    }

    private Aftermath DamageAnyFiles(Machine[] machines)
    {
        _ = day.Write(Random.Next(20, 150), bytes: 16 << 10);
        var damaged = machines[..Random.Next(1, Minority + 1)];
        var areAllStopped = Random.Next(2) == 0;
        day.Stop(areAllStopped ? machines : damaged);
        Array.ForEach(damaged, machine => _harms.FlipInFile(machine));
        return new Aftermath(areAllStopped ? machines[^1..] : []);
    }

    private Aftermath LoseVolumes(Machine[] machines)
    {
        var lost = machines[..Random.Next(1, machines.Length)];
        day.Stop(Shuffled(machines)[..Random.Next(2)]);
        _ = day.Write();
        day.Stop(isClean: false, lost);
        Array.ForEach(lost, _harms.Lose);
        _harms.Readdress(lost[..Random.Next(lost.Length + 1)]);
        return new Aftermath([]);
    }

    private Aftermath RestartAtNewAddresses(Machine[] machines)
    {
        day.Stop(machines);
        var moved = machines[..Random.Next(machines.Length + 1)];
        if (Random.Next(3) == 0)
        {
            Array.ForEach(moved, _harms.Rename);
        }
        else
        {
            _harms.Readdress(moved);
        }

        return new Aftermath(Shuffled(machines)[..Minority]);
    }

    /// <summary>One volume is neither lost nor damaged, because otherwise only a backup could help.</summary>
    private Aftermath DoAnything(Machine[] machines)
    {
        for (var steps = Random.Next(4, 10); steps > 0; steps--)
        {
            DoOrdinaryStep(Random.GetItems(machines, 1)[0]);
        }

        var stopped = Random.Next(2) == 0 ? machines : machines[Random.Next(machines.Length)..];
        day.Stop(stopped);
        foreach (var machine in stopped)
        {
            HarmAnyhow(machine, mayDestroy: machine != machines[0]);
        }

        return new Aftermath(Shuffled(stopped)[..Random.Next(Math.Min(stopped.Length, Minority + 1))]);
    }

    private void DoOrdinaryStep(Machine machine)
    {
        switch (Random.Next(8))
        {
            case 0:
                day.ElectOthers(1);
                break;
            case 1:
                day.WriteUntilKnown();
                break;
            case 2 or 3 when !machine.IsStarted:
                day.Start(machine);
                _ = day.Write();
                break;
            case 2 or 3 when day.Started.Length > day.Majority:
                day.Stop(machine);
                _ = day.Write();
                break;
            default:
                _ = _harms.TakeSnapshots(machine);
                _ = day.Write(Random.Next(1, 30));
                break;
        }
    }

    private void HarmAnyhow(Machine machine, bool mayDestroy)
    {
        var snapshots = _harms.Snapshots.FindAll(snapshot => snapshot.Machine == machine);
        switch (Random.Next(10))
        {
            case < 5 when snapshots.Count > 0:
                _harms.Restore(snapshots[Random.Next(snapshots.Count)], (Place)Random.Next(3));
                break;
            case 5 when mayDestroy:
                _harms.Lose(machine);
                break;
            case 6 when mayDestroy:
                _harms.FlipInFile(machine);
                break;
            case 7:
                _harms.Readdress(machine);
                break;
            case 8:
                _harms.Rename(machine);
                break;
            default:
                break;
        }
    }

    /// <summary>Of the running node, or between a stop and a start.</summary>
    private Snapshot TakeSnapshot(Machine machine)
    {
        day.Stop(Random.Next(2) == 0 ? [machine] : []);
        var snapshot = _harms.TakeSnapshots(machine)[0];
        day.Start(machine);
        _ = day.Write(5);
        return snapshot;
    }

    private Place AtOwnName() => Random.Next(2) == 0 ? Place.InPlace : Place.NewDirectory;

    private Machine[] Shuffled(Machine[] machines)
    {
        var shuffled = machines.ToArray();
        Random.Shuffle(shuffled);
        return shuffled;
    }

    /// <inheritdoc cref="Operator.Recover"/>
    private sealed record Aftermath(Machine[] Late, Action? Meanwhile = null);
}
