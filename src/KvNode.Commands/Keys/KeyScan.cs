using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>How far a stretch of a scan came.</summary>
internal enum ScanStep
{
    /// <summary>Everything wanted has been seen.</summary>
    End,

    /// <summary>Enough keys visited for one stretch: let others run.</summary>
    Pause,

    /// <summary>Enough gathered: let the client take it.</summary>
    Full,
}

/// <summary>The walk behind KEYS. RESP wants the number of elements first, so it goes over the range twice: once to count, once to answer, over
/// the same view. The first pass keeps the first <see cref="GatherBytesMax"/> of the answer. So a small answer needs no second pass, and a large
/// one goes on after the kept part.</summary>
/// <remarks>One thread at a time, in stretches of <see cref="ScanWalk.StretchBytes"/>, so that the caller can hand the thread back in between. Memory:
/// the kept part, one key, and what the caller lets the reply grow to.</remarks>
internal sealed class KeyScan(KeyspaceView view, KeysRequest request, ReadableKeys listed, int protocol) : IDisposable
{
    /// <summary>Reply bytes of the first pass that are kept.</summary>
    public const int GatherBytesMax = 64 * 1024;

    // More than the headers of a key and a value can take.
    private const int HeaderBytesMax = 80;

    private readonly RespWriter _kept = new(protocol);
    private readonly KeyMatcher? _matcher = KeyPattern.MatchesAll(request.Pattern) ? null : new KeyMatcher(request.Pattern);
    private KeyCursor? _cursor;
    private byte[]? _resumeAt;

    // The next one of the user's ranges that the present pass opens.
    private int _nextRange;
    private bool _isAnswering;

    // The rest of a long string that the second pass has begun.
    private IEnumerator<Pause>? _pieces;
    private long _keptKeys;
    private long _left;
    private int _visitedBytes;

    /// <summary>Keys of the answer: grows while <see cref="Count"/> runs.</summary>
    public long Matched { get; private set; }

    /// <summary>Knows the number of keys without looking at them: every key is wanted, up to the limit.</summary>
    public bool TryCountAtOnce()
    {
        if (request.Pivot is not null || _matcher is not null || !listed.AreAll || HiddenKeys.MayBeIn(view))
        {
            return false;
        }

        Matched = Math.Min(view.Count, request.Limit);
        return true;
    }

    /// <summary>The first pass, one stretch: counts, and keeps what is small enough.</summary>
    public ScanStep Count()
    {
        while (Matched < request.Limit)
        {
            if (IsStretchOver())
            {
                return ScanStep.Pause;
            }

            if (!TryStep())
            {
                break;
            }

            if (Matches())
            {
                Matched++;
                Keep();
            }
        }

        return ScanStep.End;
    }

    /// <summary>Writes the head and what the first pass kept. The first pass is over.</summary>
    public void BeginAnswer(RespWriter reply)
    {
        WriteHeader(reply, request.WithValues, Matched);
        reply.Raw(_kept.Written);
        _left = Matched - _keptKeys;
        _cursor?.Dispose();
        _cursor = null;
        _nextRange = 0;
        _isAnswering = true;
    }

    /// <summary>The second pass, one stretch: writes the keys that the first one did not keep.</summary>
    /// <exception cref="InvalidOperationException">The view holds fewer keys than it counted.</exception>
    public ScanStep Answer(RespWriter reply)
    {
        while (_left > 0 || _pieces is not null)
        {
            if (reply.Length >= ScanWalk.DrainBytes)
            {
                return ScanStep.Full;
            }

            if (_pieces is not null)
            {
                _pieces = _pieces.MoveNext() ? _pieces : null;
                continue;
            }

            if (IsStretchOver())
            {
                return ScanStep.Pause;
            }

            if (!TryStep())
            {
                throw new InvalidOperationException($"the keyspace counted {Matched} keys and has {_left} less");
            }

            if (Matches())
            {
                var value = request.WithValues ? _cursor!.Value : default;
                view.Meter.Read(value.Length);
                _pieces = Write(reply, request.WithValues, _cursor!.Key, value, _cursor.Info.Kind);
                _left--;
            }
        }

        return ScanStep.End;
    }

    public void Dispose()
    {
        _cursor?.Dispose();
        _pieces?.Dispose();
        _kept.Dispose();
    }

    /// <summary>RESP2: one flat array, key and value by turns. RESP3: an array of pairs, as Redis answers where order counts (ZRANGE WITHSCORES,
    /// HRANDFIELD WITHVALUES); a map would leave the order to the client's library.</summary>
    public static void WriteHeader(RespWriter reply, bool withValues, long keys) =>
        reply.ArrayHeader(withValues && reply.Protocol != 3 ? keys * 2 : keys);

    /// <summary>One key, or with values a key and its string; null where it holds something else.</summary>
    /// <returns>The steps that write a long string; null: all is written.</returns>
    public static IEnumerator<Pause>? Write(
        RespWriter reply, bool withValues, ReadOnlySpan<byte> key, StringValue value, ValueKind kind)
    {
        if (!withValues)
        {
            reply.Bulk(key);
            return null;
        }

        if (reply.Protocol == 3)
        {
            reply.ArrayHeader(2);
        }

        reply.Bulk(key);
        return reply.BeginBulkOrNull(kind == ValueKind.String, value);
    }

    /// <summary>True, and counts anew, when the visit about to be made belongs to the next stretch.</summary>
    private bool IsStretchOver()
    {
        if (_visitedBytes < ScanWalk.StretchBytes)
        {
            return false;
        }

        _visitedBytes = 0;
        return true;
    }

    /// <summary>True for a key that exists and is wanted. Deleted and expired keys take a stretch's time too.</summary>
    private bool Matches()
    {
        var key = _cursor!.Key;
        _visitedBytes += ScanWalk.VisitBytes + key.Length;
        view.Meter.Compute(_matcher?.StepsFor(key.Length) ?? 0);
        return _cursor.IsLive && (_matcher is null || _matcher.Matches(key)) && !view.Hides(key) && listed.Contains(key, view.Meter);
    }

    private void Keep()
    {
        if (_resumeAt is not null)
        {
            return;
        }

        var key = _cursor!.Key;
        var value = request.WithValues ? _cursor.Value : default;
        if (_kept.Length + (long)key.Length + value.Length + HeaderBytesMax > GatherBytesMax)
        {
            _resumeAt = key.ToArray();
            return;
        }

        _ = Write(_kept, request.WithValues, key, value, request.WithValues ? _cursor.Info.Kind : ValueKind.String);
        _keptKeys++;
    }

    /// <summary>Goes to the next key, which may be in a further range of the user; false at the end.</summary>
    private bool TryStep()
    {
        while (_cursor?.Step() != true)
        {
            if (!TryOpenNext())
            {
                return false;
            }
        }

        return true;
    }

    private bool TryOpenNext()
    {
        _cursor?.Dispose();
        _cursor = null;
        if (_nextRange == listed.Ranges.Count || !request.TryGetRange(out var wanted))
        {
            return false;
        }

        if (_isAnswering && _resumeAt is not null)
        {
            wanted = ResumeIn(wanted, _resumeAt);
        }

        while (_nextRange < listed.Ranges.Count)
        {
            var range = wanted;
            if (listed.Ranges.TryNarrow(ref range, _nextRange++))
            {
                _cursor = view.Scan(range);
                return true;
            }
        }

        return false;
    }

    /// <summary>The rest of the range from a key of it on, that key included.</summary>
    private static KeyRange ResumeIn(KeyRange range, byte[] key) => range.Descending
        ? new KeyRange { Start = range.Start, End = (byte[])[.. key, 0], HasEnd = true, Descending = true }
        : new KeyRange { Start = key, End = range.End, HasEnd = range.HasEnd };
}
