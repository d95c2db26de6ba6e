namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>Decides which acknowledged writes an incident may cost, from the volumes as the incident has left them.</summary>
internal sealed class Losses(IReadOnlyList<Machine> machines)
{
    private readonly (char Letter, Volume Volume)[] _volumes = [.. machines.Select(static machine => (machine.Letter, machine.Volume))];

    private int Majority => (_volumes.Length / 2) + 1;

    public bool HasSoundMajority => Count(static volume => volume.IsSound) >= Majority;

    /// <summary>No member is at its seat, so all three voters meet first, and the newest log leads. Four of five go on without the last one.</summary>
    public bool MustNewestLead => _volumes.Length == 3 && Count(static volume => volume is { RestoredTo: not null, HasNewName: true, IsDamaged: false }) == 3;

    public bool MayBeLost(long acknowledgedAt) =>
        MayHaveNoCopy(acknowledgedAt) || IsMajorityRestoredToBefore(acknowledgedAt) || Majorities().Any(members => LooksLikeRestart(members, acknowledgedAt));

    /// <summary>A majority had the write, so a minority cannot have taken all copies with it.</summary>
    private bool MayHaveNoCopy(long tick) =>
        Count(volume => volume.IsLost || volume.HasDamagedData || volume.IsRestoredToBefore(tick)) >= Majority
        && Count(volume => !volume.HasDamagedData && volume.CompleteUntil > tick) == 0;

    private bool IsMajorityRestoredToBefore(long tick) => !MustNewestLead && Count(volume => volume.IsRestoredToBefore(tick)) >= Majority;

    /// <summary>
    /// No system can decide this case. The members of a majority may all lack the write, and none has stored that a restored one among them
    /// was further than its snapshot. Their disks are then exactly those of an ordinary restart with the other members dead, which must serve.
    /// </summary>
    private static bool LooksLikeRestart((char Letter, Volume Volume)[] members, long tick)
    {
        var restored = Array.FindAll(members, member => member.Volume.IsRestoredToBefore(tick));
        var mayElect = Array.TrueForAll(members, member => !member.Volume.IsLost && member.Volume.CompleteUntil < tick);
        return mayElect && restored.Length > 0 && !Array.Exists(restored, member => member.Volume.HasNewName || IsKnownAsOld(member.Letter, member.Volume));

        bool IsKnownAsOld(char letter, Volume old) => Array.Exists(members, other => other.Volume.Knows.GetValueOrDefault(letter) > old.RestoredTo);
    }

    private IEnumerable<(char Letter, Volume Volume)[]> Majorities() =>
        from set in Enumerable.Range(0, 1 << _volumes.Length)
        where int.PopCount(set) == Majority
        select _volumes.Where((_, index) => (set & (1 << index)) != 0).ToArray();

    private int Count(Func<Volume, bool> isSo) => _volumes.Count(pair => isSo(pair.Volume));
}
