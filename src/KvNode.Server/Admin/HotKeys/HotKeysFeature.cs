using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;

namespace KvNode.Server.Admin;

/// <summary>A member or a shard that takes part in a recording.</summary>
/// <param name="AskAsync">Gives its report, or null and the end of a sentence that says why there is none.</param>
internal sealed record HotKeySource(string Name, Func<HotKeyRequest, Task<(HotKeyReport? Report, string Problem)>> AskAsync);

/// <summary>Connects this node's <see cref="HotKeyRecorder"/> with those of the other members. Any thread but a socket loop.</summary>
/// <remarks>A recording is in no log, so it works without a quorum and on a full disk, and no replay brings it back. Instead, a member that records
/// exchanges its <see cref="HotKeyRecording"/> with the others once a second. So a member that has restarted joins again, and one that has missed the
/// STOP learns of it.</remarks>
internal sealed class HotKeysFeature : IFeature
{
    private volatile HotKeyRecorder? _recorder;
    private Task _exchange = Task.CompletedTask;

    public static CommandSpec[] Commands => HotKeysCommands.Table;

    public InfoSection[] InfoSections { get; } =
        [new("Hotkeys", static (to, host) => to.Add("hotkeys-tracking-active", host.Stats.HotKeys is null ? 0 : 1), IsDefault: false)];

    /// <summary>Asks all sources at once, and gives their reports in the form that <see cref="HotKeyReport.Merge"/> takes.</summary>
    public static Task<(string Name, HotKeyReport? Report)[]> AskEachAsync(IEnumerable<HotKeySource> sources, HotKeyRequest request) =>
        Task.WhenAll(sources.Select(async source =>
        {
            var (report, problem) = await source.AskAsync(request);
            return (report is null ? $"{source.Name} {problem}" : source.Name, report);
        }));

    public void Start(IFeatureHost host, TimeProvider time) => RecorderOf(host);

    public void Poll(IFeatureHost host)
    {
        // This also ends a recording whose time is over, so it must not wait for the last exchange.
        if (host.Stats.HotKeys is not null && RecorderOf(host).Answer(default) is { IsActive: true } own && _exchange.IsCompleted)
        {
            _exchange = ExchangeAsync((INodeControl)host, own.Recording!);
        }
    }

    /// <summary>Answers <see cref="HotKeyMessages.Question"/>.</summary>
    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        var request = HotKeyMessages.ReadRequest(argument.ToArray());
        return HotKeyMessages.Encode(_recorder?.Answer(request) ?? HotKeyReport.None, request.FirstHash ?? 0, HotKeyMessages.PageBytes);
    }

    /// <summary>This node and the other members of its cluster.</summary>
    public HotKeySource[] MembersOf(INodeControl node)
    {
        var status = node.Status;
        var own = status.Members.Where(member => member.Id == status.NodeId).Select(static member => member.Address).FirstOrDefault("this node");
        var others = status.Members.Where(member => member.Id != status.NodeId);
        return
        [
            new(own, request => Task.FromResult<(HotKeyReport?, string)>((RecorderOf(node).Answer(request), ""))),
            .. others.Select(member => new HotKeySource(member.Address, request => AskMemberAsync(node, member.Id, request))),
        ];
    }

    private static async Task<(HotKeyReport? Report, string Problem)> AskMemberAsync(IFeatureHost node, ulong member, HotKeyRequest request)
    {
        HotKeyReport? report = null;
        do
        {
            var answer = await node.AskMemberAsync(member, HotKeyMessages.Question.Encode(HotKeyMessages.Encode(request)));
            if (answer is not { Length: > 0 })
            {
                return (null, answer is null ? "does not answer" : "repairs its store");
            }

            var page = HotKeyMessages.ReadReport(answer, out var nextHash);
            if (report is not null && page.Recording?.Id != report.Recording?.Id)
            {
                return (null, "has begun another recording");
            }

            report = page with { Keys = [.. report?.Keys ?? [], .. page.Keys] };
            request = request with { FirstHash = nextHash };
        }
        while (request.FirstHash != 0);
        return (report, "");
    }

    private HotKeyRecorder RecorderOf(IFeatureHost host) =>
        _recorder ?? Interlocked.CompareExchange(ref _recorder, new HotKeyRecorder(host.Stats), comparand: null) ?? _recorder;

    private async Task ExchangeAsync(INodeControl node, HotKeyRecording own)
    {
        foreach (var (_, report) in await AskEachAsync(MembersOf(node), new HotKeyRequest(own, FirstHash: null)))
        {
            _ = RecorderOf(node).Answer(new HotKeyRequest(report?.Recording, FirstHash: null));
        }
    }
}
