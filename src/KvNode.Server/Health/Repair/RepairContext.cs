using KvNode.Server.Admin;
using KvNode.Server.Options;

namespace KvNode.Server.Health;

/// <summary>One node's knowledge of its repairs. It exists before the store opens, because it decides which store that is, and the opening may find damage.</summary>
/// <remarks>
/// <para>Damage can end an apply or a flush in the middle, and a store may not open at all. So a node does not repair itself in place, but restarts twice:</para>
/// <list type="number">
/// <item>A serving node orders the repair in its <see cref="RepairFiles"/>, and stops. <see cref="RepairOrder"/> does that, or the node's runner after a fatal error.</item>
/// <item>The next node has an empty store, admits no client, and runs the <see cref="RepairFetch"/>.</item>
/// <item>The third one starts on the received store, and replays its own log from there. It is on probation until a pass of the scrub is clean.</item>
/// </list>
/// </remarks>
internal sealed class RepairContext
{
    public RepairContext(NodeOptions options, ILogger log)
    {
        DataDirectory = options.DataDirectory;
        Files = new RepairFiles(DataDirectory);
        Position = new StateNote(DataDirectory);
        Users = new UsersNote(DataDirectory);
        Source = new StoreSource(DataDirectory);
        Fallback = new Fallback(DataDirectory);
        Advice = new RepairAdvice(options);
        Mark = Files.ReadMark();
        Health = new StoreHealth { LastRepairMs = Mark?.UnixMs ?? 0 };
        Passes = new ScrubPasses(Health, TimeSpan.FromSeconds(options.ScrubSeconds), TimeProvider.System) { IsOnProbation = Mark is { Stage: RepairStage.Done } };
        Log = new RepairLog(Health, Position, log);
    }

    public string DataDirectory { get; }

    public RepairFiles Files { get; }

    public StateNote Position { get; }

    public UsersNote Users { get; }

    public StoreSource Source { get; }

    public Fallback Fallback { get; }

    public RepairAdvice Advice { get; }

    /// <summary>As of this node's start. Null: it has never repaired its store.</summary>
    public RepairMark? Mark { get; }

    public StoreHealth Health { get; }

    public ScrubPasses Passes { get; }

    public RepairLog Log { get; }

    /// <summary>The damage may end the process at once, so the repair's copy of the users must not wait.</summary>
    public void OnDamage(Exception damage)
    {
        Log.OnDamage(damage);
        Users.Update();
    }
}
