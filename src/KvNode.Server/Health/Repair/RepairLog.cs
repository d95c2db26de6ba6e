using KvNode.Server.Admin;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Reports damage in the store, and the obstacles to its repair. Both may last for days, so neither may fill the log. Any thread.</summary>
internal sealed class RepairLog(StoreHealth health, StateNote note, ILogger log)
{
    private const string Fatal = "A write there would end the node. Stop it, and restore a backup or save the sound keys with kvnode salvage";

    private readonly LogRateLimiter _damageLines = new(Limits.FindingLogInterval, TimeProvider.System);

    // The line about a mended page follows that about its damage at once.
    private readonly LogRateLimiter _mendableLines = new(Limits.FindingLogInterval, TimeProvider.System);
    private string? _obstacle;

    public void OnDamage(Exception damage)
    {
        health.Note(HealthState.Damaged, StoreDamage.FindingOf(damage));
        var lines = damage is DiskFormatException { Kind: DamageKind.Mendable } ? _mendableLines : _damageLines;
        if (lines.TryLog(out var suppressed))
        {
            Log.StoreDamaged(log, StoreDamage.FindingOf(damage), AdviceOn(damage), suppressed);
        }
    }

    public void MustWait(string obstacle)
    {
        if (Interlocked.Exchange(ref _obstacle, obstacle) != obstacle)
        {
            Log.RepairMustWait(log, obstacle);
        }
    }

    public void OnFallingBack(ulong index) => Log.FallingBack(log, index);

    private string AdviceOn(Exception damage)
    {
        if (note.AllowsRepair)
        {
            return "The node will repair it from another member";
        }

        return damage switch
        {
            DiskFormatException { Key: not null } => "Overwrite or delete the key",
            DiskFormatException { Kind: DamageKind.Mendable } => "The node mends that by itself",
            DiskFormatException => Fatal,
            _ => $"A page of the index of expiry is mended, as a further line then says. Any other page is not. {Fatal}",
        };
    }
}
