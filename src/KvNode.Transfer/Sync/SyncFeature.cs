using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Storage;
using KvNode.Transfer.Sync.Routes;

namespace KvNode.Transfer.Sync;

/// <summary>The leader keeps the syncs of the setting <c>sync-pairs</c> up to date.</summary>
internal sealed class SyncFeature : IFeature, ITies
{
    private const string TieName = "the targets of sync-pairs";

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(250);

    private readonly FeatureSwitch _inUse = new();
    private LeaderJobs<WantedSync, SyncRun>? _runs;
    private SyncControl? _control;
    private volatile IFeatureHost? _host;
    private string _directory = "";

    /// <summary>The leader has this section while the settings of a job's two servers differ.</summary>
    public InfoSection[] InfoSections => _inUse.IsOn && _host is { } host && FindSettingsProblems(host) is [_, ..] and var problems
        ? [new("Sync", (to, _) => WriteInfo(to, problems))]
        : [];

    public void Load(KeyspaceView view) => TakeSettings(ClusterSettings.In(view));

    public void Undo(WriteView view) => Load(view);

    public void TakeSettings(ClusterSettings settings) => _inUse.IsOn = settings.SyncPairs.Length > 0;

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        var settings = ClusterSettings.In(view);
        if (!cluster.IsRestored || settings is { SyncPairs: "", SyncOrders.Text: "" })
        {
            return;
        }

        foreach (var pair in SyncPair.AllIn(settings))
        {
            cluster.SwitchedOff?.Invoke($"the copy of sync-pairs from {ServerAddress.Parse(pair.Source)} to {ServerAddress.Parse(pair.Target)}");
        }

        (settings with { SyncPairs = "", SyncOrders = SyncOrders.None }).Save(view);
        _inUse.IsOn = false;
    }

    public void Open(string dataDirectory) => _directory = dataDirectory;

    public void Start(IFeatureHost host, TimeProvider time)
    {
        _runs = new(
            host, time, PollPeriod, () => host.State.CopyCheck?.HoldOn(TieName) is null ? Wanted(ClusterSettings.Of(host.Store)) : [with(StringComparer.Ordinal)],
            sync => new SyncRun(sync, _directory, text => TransferLog.SyncNote(host.Logger, sync.Source, text), run => IsStillWanted(host, sync.Source, run)), _inUse);
        _control = new SyncControl(host, _runs, new SemaphoreSlim(1));
        _host = host;
    }

    public void Stop() => _runs?.Stop();

    public IEnumerable<Tie> TiesOf(IFeatureHost host, ICopyCheck check) => ClusterSettings.Of(host.Store).SyncPairs.Length == 0 ? [] : [new Tie(TieName)];

    public Task AnswerAsync(IFeatureHost host, IHttpRequest request) => new SyncRoutes(host, _control!, request).AnswerAsync();

    /// <summary>Answers <see cref="SyncControl.Question"/>.</summary>
    public byte[] AnswerJob(ReadOnlySpan<byte> argument) => SyncControl.Answer(_control, argument);

    private static void WriteInfo(InfoFields to, List<string> problems)
    {
        foreach (var (number, problem) in problems.Index())
        {
            to.Add($"sync_settings_problem{number}", problem);
        }
    }

    private List<string> FindSettingsProblems(IFeatureHost host) =>
    [
        .. from source in Wanted(host.Stats.Settings).Keys
           let problem = _runs?.Find(source)?.Progress.SettingsProblem ?? ""
           where problem.Length > 0
           select $"{source}: {problem}",
    ];

    /// <summary>A new leader may not have applied the pause that its predecessor has confirmed.</summary>
    private static bool IsStillWanted(IFeatureHost host, string source, SyncRun run) =>
        host.ReadBarrierAsync().AsTask().GetAwaiter().GetResult() && Wanted(ClusterSettings.Of(host.Store)).TryGetValue(source, out var sync) && run.IsFor(sync);

    private static Dictionary<string, WantedSync> Wanted(ClusterSettings settings)
    {
        var orders = settings.SyncOrders;
        return (from pair in SyncPair.AllIn(settings)
                let source = ServerAddress.Parse(pair.Source)!.ToString()
                where !orders.Of(source).IsPaused
                select new WantedSync(source, pair, orders.Of(source), orders.Restarts)).ToDictionary(static sync => sync.Source, StringComparer.Ordinal);
    }
}
