using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Runs this node's <see cref="SubscriberReporter"/>, and drops the registrations of processes that are gone.</summary>
internal sealed class SubscribersFeature : IFeature
{
    // A link that breaks and comes back must not cost a member its registration.
    private const int UnreachableSecondsMax = 3;

    private Dictionary<long, int> _unreachableSeconds = [];
    private SubscriberReporter? _reporter;
    private ReportSender? _sender;
    private Task _dropping = Task.CompletedTask;

    public void Start(IFeatureHost host, TimeProvider time)
    {
        if (host is INodeControl { Engine: { } engine } node)
        {
            _sender = new ReportSender(host, engine);
            _reporter = new SubscriberReporter(node, engine, _sender);
            host.Channels.Log = _reporter;
            _ = EndNodeIfFailsAsync(node, _reporter.RunAsync());
        }
    }

    public void BeginTerm(WriteView view) => _reporter?.Wake();

    public byte[] AnswerReport(ReadOnlySpan<byte> command) => _sender?.Answer(command) ?? [];

    public void Poll(IFeatureHost host)
    {
        _reporter?.Poll();
        if (_reporter is not null && _dropping.IsCompleted)
        {
            var node = (INodeControl)host;
            var counts = host.State.Feature<SubscriberCounts>();
            _dropping = EndNodeIfFailsAsync(node, DropAsync(host, counts, FindStale(counts.Registrations, node)));
        }
    }

    public void Stop()
    {
        _sender?.Stop();
        _reporter?.Stop();
    }

    private static async Task EndNodeIfFailsAsync(INodeControl node, Task work)
    {
        try
        {
            await work;
        }
        catch (Exception e)
        {
            node.Fail(e);
        }
    }

    /// <summary>Each node finds its own earlier registrations. The leader finds those of unreachable or removed members, and unfinished drops.</summary>
    private List<long> FindStale(Registration[] registrations, INodeControl node)
    {
        var status = node.Status;
        var leads = status.Role == RaftRole.Leader;
        var stale = new List<long>();
        var unreachableSeconds = new Dictionary<long, int>();
        foreach (var registration in registrations)
        {
            if (leads && !status.Members.Any(member => member.Id == registration.Member && member.Role is not null))
            {
                unreachableSeconds[registration.Id] = _unreachableSeconds.GetValueOrDefault(registration.Id) + 1;
            }

            // A node that is cut off has disconnected its subscribers, and could not apply a report of that.
            var isEarlier = registration.Member == status.NodeId && (registration.Id != _reporter!.RegistrationId || node.Channels.IsCutOff);
            var isGone = isEarlier || unreachableSeconds.GetValueOrDefault(registration.Id) >= UnreachableSecondsMax;
            if (registration.IsDropped ? leads : isGone)
            {
                stale.Add(registration.Id);
            }
        }

        _unreachableSeconds = unreachableSeconds;
        return stale;
    }

    private async Task DropAsync(IFeatureHost host, SubscriberCounts counts, List<long> stale)
    {
        foreach (var id in stale)
        {
            var hasMore = true;
            while (hasMore && (_sender!.CanSend || host.Channels.IsCutOff))
            {
                hasMore = await _sender.OfferAsync(SubscriberCounts.EncodeDrop(id)) && host.IsLeader && counts.Find(id) is { IsDropped: true };
            }
        }
    }
}
