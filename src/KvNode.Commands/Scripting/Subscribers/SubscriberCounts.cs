using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Scripting.Subscribers;

/// <summary>The subscribers that a script counts. Each node must give it the same number, so the members report theirs through the log.</summary>
/// <remarks>The commands take no revision: a cluster that has only had subscribers is still unused.</remarks>
internal sealed class SubscriberCounts : IFeature
{
    private const int FirstTopicAt = 5;

    // Each message is compared with all of them. The apply thread's.
    private readonly Dictionary<byte[], Pattern> _patterns = new(KeyComparer.Instance);
    private volatile Registration[] _registrations = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static CommandSpec[] NodeCommands { get; } =
    [
        Row("SUBSCRIBERS.SET", -FirstTopicAt, "registration member report unlisted [topic subscribers [topic subscribers ...]]",
            "Stores the changed numbers of a member's subscribers, if it is the next report of the registration.", Set),
        Row("SUBSCRIBERS.DROP", 2, "registration", "Stops counting a registration, and removes some of its records. Returns 1 if some may be left.", Drop),
    ];

    /// <summary>Any thread.</summary>
    public Registration[] Registrations => _registrations;

    /// <summary>Completes at the next change of <see cref="Registrations"/>. Any thread.</summary>
    public Task Changed => Volatile.Read(ref _changed).Task;

    /// <param name="next">The registration after this report.</param>
    /// <param name="topics">By <see cref="Topic.Key"/>.</param>
    public static byte[] EncodeSet(Registration next, List<(byte[] Key, int Subscribers)> topics)
    {
        using var command = new RespWriter();
        command.ArrayHeader(FirstTopicAt + (2 * topics.Count));
        command.Bulk("SUBSCRIBERS.SET"u8);
        command.Bulk(next.Id);
        command.Bulk(unchecked((long)next.Member));
        command.Bulk(next.Reports);
        command.Bulk(next.Unlisted);
        foreach (var (key, subscribers) in topics)
        {
            command.Bulk(key);
            command.Bulk(subscribers);
        }

        return command.Written.ToArray();
    }

    public static byte[] EncodeDrop(long registration) => CommandArgs.Encode("SUBSCRIBERS.DROP"u8.ToArray(), CommandNumbers.Text(registration));

    /// <summary>Any thread.</summary>
    public Registration? Find(long id)
    {
        foreach (var registration in _registrations)
        {
            if (registration.Id == id)
            {
                return registration;
            }
        }

        return null;
    }

    /// <summary>How often a message is delivered. Apply thread.</summary>
    public long ReceiversOf(KeyspaceView view, TopicKind kind, ReadOnlySpan<byte> channel)
    {
        var receivers = SubscriberRecords.SubscribersOf(view, _registrations, kind, channel);
        if (kind != TopicKind.Channel)
        {
            return receivers;
        }

        // One charge for all, because the dictionary has another order on each node.
        var steps = 0L;
        foreach (var (name, pattern) in _patterns)
        {
            pattern.Matcher ??= new KeyMatcher(name);
            steps += 1 + pattern.Matcher.StepsFor(channel.Length);
            receivers += pattern.Matcher.Matches(channel) ? pattern.Subscribers : 0;
        }

        view.Meter.Compute(steps);
        return receivers;
    }

    public void Load(KeyspaceView view)
    {
        LoadPatterns(view);
        Take(SubscriberRecords.Registrations(view));
    }

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        if (_registrations.Length > 0)
        {
            Save(view, Array.ConvertAll(_registrations, static registration => registration with { IsDropped = true }));
            _patterns.Clear();
        }
    }

    private static WriteCommand Row(string name, int arity, string syntax, string summary, WriteHandler run) =>
        new(name, arity, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "pubsub", summary, run)
        {
            Syntax = syntax,
            HiddenFlags = CommandFlags.Write,
            Event = KeyEvent.None,
            Level = Since.ScriptsReadAsClients,
        };

    /// <summary>A member repeats a report until it has applied it, so a report may come twice, or late.</summary>
    private static void Set(ref WriteContext cx)
    {
        cx.Db.ReturnRevision();
        var counts = cx.State.Feature<SubscriberCounts>();
        var next = new Registration(Number(cx.Args[1]), unchecked((ulong)Number(cx.Args[2])), Number(cx.Args[3]), (int)Number(cx.Args[4]));
        var known = counts.Find(next.Id) ?? new Registration(next.Id, next.Member);
        if (known.IsDropped || next.Reports != known.Reports + 1)
        {
            cx.Reply.Integer(0);
            return;
        }

        for (var at = FirstTopicAt; at + 1 < cx.Args.Count; at += 2)
        {
            var kind = (TopicKind)cx.Args[at][0];
            var name = cx.Args[at][1..];
            var subscribers = (int)Number(cx.Args[at + 1]);
            if (kind == TopicKind.Pattern)
            {
                counts.AddToPattern(name.ToArray(), subscribers - SubscriberRecords.Get(cx.Db, next.Id, kind, name));
            }

            SubscriberRecords.Set(cx.Db, next.Id, kind, name, subscribers);
        }

        // Before the member sees its report applied, and takes the next one.
        cx.Channels.Log?.OnReport(next.Id);
        counts.Save(cx.Db, [.. counts.OthersThan(next.Id), next]);
        cx.Reply.Integer(1);
    }

    private static void Drop(ref WriteContext cx)
    {
        cx.Db.ReturnRevision();
        var counts = cx.State.Feature<SubscriberCounts>();
        if (counts.Find(Number(cx.Args[1])) is not { } known)
        {
            cx.Reply.Integer(0);
            return;
        }

        var isEmpty = SubscriberRecords.RemoveSome(cx.Db, known.Id);
        var others = counts.OthersThan(known.Id);
        counts.Save(cx.Db, isEmpty ? others : [.. others, known with { IsDropped = true }]);
        if (!known.IsDropped)
        {
            counts.LoadPatterns(cx.Db);
        }

        cx.Reply.Integer(isEmpty ? 0 : 1);
    }

    private static long Number(ReadOnlySpan<byte> word) => CommandNumbers.TryParse(word, out var number) ? number : 0;

    private Registration[] OthersThan(long id) => Array.FindAll(_registrations, registration => registration.Id != id);

    private void Save(WriteView view, Registration[] all)
    {
        SubscriberRecords.Save(view, all);
        Take(all);
    }

    private void Take(Registration[] all)
    {
        _registrations = all;
        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private void LoadPatterns(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        _patterns.Clear();
        foreach (var (name, subscribers) in SubscriberRecords.Topics(view, TopicKind.Pattern))
        {
            AddToPattern(name, subscribers);
        }
    }

    private void AddToPattern(byte[] name, long subscribers)
    {
        if (!_patterns.TryGetValue(name, out var pattern))
        {
            pattern = new Pattern();
            _patterns.Add(name, pattern);
        }

        pattern.Subscribers += subscribers;
        if (pattern.Subscribers == 0)
        {
            _ = _patterns.Remove(name);
        }
    }

    private sealed class Pattern
    {
        public long Subscribers { get; set; }

        /// <summary>Null until a script publishes: it takes 2 KiB or more.</summary>
        public KeyMatcher? Matcher { get; set; }
    }
}
