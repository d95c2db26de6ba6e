using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <param name="Topics">By <see cref="Topic.Key"/>.</param>
/// <param name="Unlisted">See <see cref="Commands.Scripting.Subscribers.Registration.Unlisted"/>.</param>
internal sealed record SubscriberReport(List<(byte[] Key, int Subscribers)> Topics, int Unlisted);

/// <summary>Compares this node's subscribers with those that the log has of it, and makes reports of the difference. Any thread.</summary>
/// <param name="bytesMax">See <see cref="Limits.LoggedChannelsBytesMax"/>. Patterns have their own bound.</param>
internal sealed class SubscriberLedger(Channels channels, long bytesMax)
{
    // A follower sends a report as one note. The last topic and the command's other words come on top.
    private const int ReportBytesSoft = IPeerNotes.BytesMax - (2 * Limits.ChannelBytesMax);

    // The most that RESP adds to a key and a number of one digit.
    private const int ShortFramingBytes = 16;

    private readonly Lock _lock = new();

    // Invariant: the log has at least these numbers, whether or not the report in flight is applied.
    private readonly Dictionary<byte[], int> _logged = new(KeyComparer.Instance);
    private readonly Dictionary<byte[], int> _expected = new(KeyComparer.Instance);

    // Each announcement with its keys in _expected, and the announcements that came before the report in flight.
    private readonly Dictionary<AnnouncedTopics, List<byte[]>> _announced = [];
    private readonly List<AnnouncedTopics> _reported = [];
    private readonly HashSet<byte[]> _changed = new(KeyComparer.Instance);
    private readonly HashSet<byte[]> _unlisted = new(KeyComparer.Instance);
    private readonly Queue<byte[]> _round = new();
    private long _bytes;
    private int _unlistedSubscribers;
    private int _expectedPatterns;

    /// <summary>The log has nothing of this node.</summary>
    public void Reset()
    {
        lock (_lock)
        {
            _logged.Clear();
            _unlisted.Clear();
            _round.Clear();
            _bytes = 0;
            _unlistedSubscribers = 0;
            _changed.UnionWith(channels.OwnTopics());
        }
    }

    /// <inheritdoc cref="ISubscriberLog.Note"/>
    public bool Note(byte[] key)
    {
        lock (_lock)
        {
            var own = channels.OwnSubscribersOf(key);
            var logged = _logged.GetValueOrDefault(key);
            Compare(key, own, logged);
            return own <= logged;
        }
    }

    /// <inheritdoc cref="ISubscriberLog.Expect"/>
    public void Expect(AnnouncedTopics topics)
    {
        lock (_lock)
        {
            var counted = new List<byte[]>();
            _announced.Add(topics, counted);
            foreach (var key in topics.Keys)
            {
                if (!IsPattern(key) || _expected.ContainsKey(key) || _expectedPatterns < Limits.ExpectedPatternsMax)
                {
                    counted.Add(key);
                    AddExpected(key, 1);
                }
            }
        }
    }

    /// <inheritdoc cref="ISubscriberLog.Settle"/>
    public void Settle(AnnouncedTopics topics, bool listens)
    {
        lock (_lock)
        {
            if (!_announced.Remove(topics, out var counted))
            {
                return;
            }

            if (listens)
            {
                topics.Listen();
            }

            counted.ForEach(key => AddExpected(key, -1));
            Array.ForEach(topics.Keys, Compare);
        }
    }

    /// <summary>The report in flight is being applied. It was proposed after these clients' commands came, so it is their read barrier.</summary>
    public void SettleReported()
    {
        lock (_lock)
        {
            _reported.ForEach(topics => Settle(topics, listens: true));
            _reported.Clear();
        }
    }

    /// <summary>Gives free room to unlisted channels.</summary>
    public void Sweep()
    {
        lock (_lock)
        {
            var room = bytesMax - _bytes;
            foreach (var key in _unlisted)
            {
                room -= BytesOf(key);
                if (room < 0)
                {
                    break;
                }

                _ = _changed.Add(key);
            }
        }
    }

    /// <summary>The next reports have all changes until now. Later ones wait for the next round, so that this one ends.</summary>
    public void BeginRound()
    {
        lock (_lock)
        {
            foreach (var key in _changed)
            {
                _round.Enqueue(key);
            }

            _changed.Clear();
        }
    }

    /// <summary>The caller calls <see cref="Confirm"/> or <see cref="Reset"/> before it takes another one.</summary>
    /// <returns>Null: the round is over.</returns>
    public SubscriberReport? TakeReport()
    {
        lock (_lock)
        {
            _reported.Clear();
            _reported.AddRange(_announced.Keys);
            var topics = new List<(byte[], int)>();
            var unlistedBefore = _unlistedSubscribers;
            var bytes = 0;
            while (bytes < ReportBytesSoft && _round.TryDequeue(out var key))
            {
                var wanted = channels.OwnSubscribersOf(key) + ExpectedOf(key);
                if (TryList(key, wanted))
                {
                    topics.Add((key, wanted));
                    bytes += key.Length + (wanted < 10 ? ShortFramingBytes : Limits.LoggedTopicBytes);
                }
            }

            _unlistedSubscribers = _unlisted.Count == 0 ? 0 : _unlistedSubscribers;
            return topics.Count > 0 || _unlistedSubscribers != unlistedBefore ? new SubscriberReport(topics, _unlistedSubscribers) : null;
        }
    }

    /// <summary>The log has the report.</summary>
    public void Confirm(SubscriberReport report)
    {
        lock (_lock)
        {
            foreach (var (key, subscribers) in report.Topics)
            {
                if (subscribers > 0)
                {
                    _logged[key] = subscribers;
                }
                else if (_logged.Remove(key))
                {
                    _bytes -= BytesOf(key);
                }

                Compare(key, channels.OwnSubscribersOf(key), subscribers);
            }
        }
    }

    private static int BytesOf(byte[] key) => key.Length + Limits.LoggedTopicBytes;

    private static bool IsPattern(byte[] key) => (TopicKind)key[0] == TopicKind.Pattern;

    private int ExpectedOf(byte[] key) => _expected.Count == 0 ? 0 : _expected.GetValueOrDefault(key);

    private void AddExpected(byte[] key, int subscribers)
    {
        var topicsBefore = _expected.Count;
        _ = _expected.Remove(key, out var expected);
        if (expected + subscribers > 0)
        {
            _expected.Add(key, expected + subscribers);
        }

        if (IsPattern(key))
        {
            _expectedPatterns += _expected.Count - topicsBefore;
        }

        Compare(key);
    }

    private void Compare(byte[] key) => Compare(key, channels.OwnSubscribersOf(key), _logged.GetValueOrDefault(key));

    // A channel that comes and goes between two rounds leaves nothing behind.
    private void Compare(byte[] key, int own, int logged)
    {
        if (own + ExpectedOf(key) != logged || _unlisted.Contains(key))
        {
            _ = _changed.Add(key);
        }
        else
        {
            _ = _changed.Remove(key);
        }
    }

    /// <returns>False: the topic's record stays as it is.</returns>
    private bool TryList(byte[] key, int wanted)
    {
        if (_logged.TryGetValue(key, out var logged))
        {
            _logged[key] = Math.Min(logged, wanted);
            return wanted != logged;
        }

        _ = _unlisted.Remove(key);
        if (wanted == 0)
        {
            return false;
        }

        if (_bytes + BytesOf(key) > bytesMax && !IsPattern(key))
        {
            _ = _unlisted.Add(key);
            _unlistedSubscribers = Math.Max(_unlistedSubscribers, wanted);
            return false;
        }

        _bytes += BytesOf(key);
        _logged[key] = 0;
        return true;
    }
}
