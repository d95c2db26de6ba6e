using KvNode.Commands.Users;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>A member that fetches a new store from another one. It votes, keeps its log and answers health checks, but admits no client and no new member.
/// Its store is empty, so it has none of the parts of a <see cref="ServingNode"/>, which would take that for the cluster's state.</summary>
internal sealed class RepairingNode : Node
{
    private readonly RepairFetch _fetch;
    private readonly Periodic _periodic;

    private RepairingNode(NodeParts parts, RepairMark mark)
        : base(parts)
    {
        LoadUsers();
        parts.Gate.Close(RepairFetch.Problem);
        _fetch = new RepairFetch(parts.Repair, mark, parts.Engine, LoadUsers, parts.Restart);
        _periodic = new Periodic(parts, [_fetch.Rounds.Poll]);
        parts.Machine.Questions = new QuestionTable(
            MemberQuestions.AboutNode(parts.Engine, parts.Executor, parts.News.Addresses, parts.Probes, parts.EventExchange, _fetch.AnswerHealth));
    }

    protected override Task KnowsUsers => Task.CompletedTask;

    public static RepairingNode Open(NodeStart start, RepairContext repair, RepairMark mark, Stack<IDisposable?> opened)
    {
        repair.Health.Note(HealthState.Repairing, mark.Finding);
        Log.Repairing(start.Owner.Log, mark.Finding);

        // The new store locks only its own folder.
        opened.Push(DirectoryLock.Acquire(start.Options.DataDirectory));
        return new RepairingNode(new NodeParts(start, repair, options => Store.Open(repair.Files.NewStoreDirectory, options), opened), mark);
    }

    protected override async Task<NodeEnd?> ReplayAndListenAsync(ReplayListener loading)
    {
        await ReplayAsync(loading, () => _fetch.StartEngineAsync(Parts.Store, Parts.Machine));
        Parts.Volume.SkipFileBeside();
        await ListenAsync(loading, Parts.CreateServices(settings: null, rejoin: null));
        _periodic.Start();
        return null;
    }

    protected override async Task StopJobsAsync(StopSteps steps)
    {
        await _periodic.DisposeAsync();
        await steps.RunAsync(_fetch.Rounds.StopAsync);
    }

    private void LoadUsers()
    {
        var users = Parts.Executor.State.Users;
        Parts.Gate.KnowsUsers = Parts.Repair.Users.TryLoad(users);
        users.IsPending = !Parts.Gate.KnowsUsers;
    }
}
