using KvNode.Commands.Keys;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>Stores the changes of the other site, and decides about keys that both have changed. Apply thread.</summary>
/// <remarks>Each site knows of each change what its writer knew. So both see the same conflicts, and decide alike, whatever comes first.</remarks>
/// <param name="level">The cluster level of the log entry.</param>
internal sealed class MirrorMerge(WriteView view, Mirror mirror, MirrorHeader header, int level, SetAsideKeys setAside)
{
    private readonly MirrorChanges _changes = new(mirror.Prefix);

    // The site that calls knows what people want.
    private readonly MirrorWinner _winner = mirror.IsCaller ? mirror.Winner : MirrorHeader.FromThere(header.Winner);
    private MirrorCounts _counts = mirror.Here;
    private byte[] _lastConflict = mirror.LastConflict;

    /// <param name="words">With changes from <paramref name="at"/> on.</param>
    public void Run(CommandArgs words, int at)
    {
        for (; at < words.Count; at += MirrorMessage.Words)
        {
            if (mirror.Direction == MirrorDirection.Out)
            {
                Insist(words[at], MirrorChange.Read(words[at + 1]));
            }
            else
            {
                Take(words[at], words[at + 1], words[at + 2]);
            }
        }

        var offsets = _changes.Offsets(view);
        var last = offsets.Last;
        _changes.SetOffsets(view, offsets with { Known = header.To, KnownMark = header.To > header.From ? header.ToMark : offsets.KnownMark });
        var confirmed = Math.Max(mirror.Confirmed, Math.Min(header.Known, last));

        // The message is about one moment, and only what was known then counts.
        var settled = header.IsWhole ? Math.Max(mirror.Settled, Math.Min(header.Known, last)) : mirror.Settled;
        _changes.RemoveFirst(view, settled, 2 * TransferLimits.MirrorKeysMax);
        var isCleared = header.ClearedAt > header.From;
        (mirror with
        {
            Winner = _winner,
            OtherSite = header.Site,
            Confirmed = confirmed,
            Settled = settled,
            Walk = !isCleared ? MirrorWalk.None : mirror.Direction == MirrorDirection.Out ? MirrorWalk.New : MirrorWalk.Delete,
            WalkNext = [],
            WalkSeen = header.ClearedSeen,
            Here = _counts,
            There = header.Counts,
            LastConflict = _lastConflict,
        }).Save(view);
    }

    /// <summary>A key has another state at a plain Redis than both sites had agreed upon.</summary>
    /// <param name="value">Empty: it was deleted there.</param>
    /// <param name="isChanged">False: the key is as it was. It may have gone here without a note, by a flush.</param>
    /// <param name="isBack">The Redis has gone back to an older state, so its keys are no changes.</param>
    public void TakeFromRedis(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs, bool isChanged, bool isBack)
    {
        var isNoted = _changes.TryFind(view, key, out var own);
        if (!isChanged || isBack || mirror.Direction == MirrorDirection.Out)
        {
            if (!isNoted && (isChanged || !view.Exists(key)))
            {
                _changes.Add(view, key, view.WallMs);
            }

            return;
        }

        if (isNoted)
        {
            if (!IsSameInRedis(key, value, expireAtMs))
            {
                NoteConflict(key);
                if (_winner != MirrorWinner.There)
                {
                    // The present value goes there with the next changes.
                    return;
                }
            }

            _changes.Remove(view, key, own);
        }

        Store(key, value, expireAtMs);
    }

    public void SaveCounts() => (mirror with { Here = _counts, LastConflict = _lastConflict }).Save(view);

    /// <summary>The other site must have this one's value: it is sent again.</summary>
    private void Insist(ReadOnlySpan<byte> key, in MirrorChange change)
    {
        if (!_changes.TryFind(view, key, out var own) || change.Seen >= own.Offset)
        {
            // Otherwise this site's change is still on its way.
            _changes.Add(view, key, view.WallMs);
            _ = _changes.TryFind(view, key, out own);
        }

        _changes.Raise(view, key, own, change.Offset);
    }

    private void Take(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> value)
    {
        var change = MirrorChange.Read(stored);
        var expireAtMs = MirrorMessage.ReadExpiry(stored);
        if (_changes.TryFind(view, key, out var own))
        {
            if (mirror.Direction == MirrorDirection.Both && change.Seen < own.Offset && !Yields(key, own, change, value, expireAtMs))
            {
                // The other site hears that this is decided.
                _changes.Raise(view, key, own, change.Offset);
                return;
            }

            _changes.Remove(view, key, own);
        }

        Store(key, value, expireAtMs);
        if (mirror.Direction == MirrorDirection.Both && change.Seen < mirror.ClearedAt)
        {
            // The writer did not know that all keys were deleted here. Its site may delete the key when it hears of that.
            _changes.Add(view, key, change.TimeMs);
            _ = _changes.TryFind(view, key, out own);
            _changes.Raise(view, key, own, change.Offset);
        }
    }

    /// <summary>Both sites have changed the key, and neither knew of the other's change.</summary>
    /// <returns>True: the other site's value stays.</returns>
    private bool Yields(ReadOnlySpan<byte> key, in MirrorChange own, in MirrorChange theirs, ReadOnlySpan<byte> value, long expireAtMs)
    {
        if (IsSame(key, value, expireAtMs))
        {
            // An older value of this site may still be on its way there. So this one has to follow.
            return false;
        }

        NoteConflict(key);
        return IsBetter(theirs, own);
    }

    private void NoteConflict(ReadOnlySpan<byte> key)
    {
        _counts = _counts with { Conflicts = _counts.Conflicts + 1 };
        _lastConflict = key[..Math.Min(key.Length, TransferLimits.MirrorShownKeyBytesMax)].ToArray();
    }

    private bool IsBetter(in MirrorChange theirs, in MirrorChange own) => _winner switch
    {
        MirrorWinner.Here => false,
        MirrorWinner.There => true,
        _ => theirs.TimeMs > own.TimeMs || (theirs.TimeMs == own.TimeMs && string.CompareOrdinal(header.Site, mirror.Site) > 0),
    };

    /// <summary>Both sites have written the same.</summary>
    /// <param name="toleranceMs">The times of expiry may differ by so much.</param>
    private bool IsSame(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs, int toleranceMs = 0, PayloadReader reader = PayloadReader.KvNode)
    {
        // The writer asks for some bytes more than it needs.
        using var own = new RespWriter { BytesMax = value.Length + TransferLimits.MirrorHeaderBytesMax };
        try
        {
            return Math.Abs(MirrorMessage.WriteValue(own, view, key, reader) - expireAtMs) <= toleranceMs && own.Written.SequenceEqual(value);
        }
        catch (ReplyTooLargeException)
        {
            return false;
        }
    }

    /// <summary>The same for a value in the form that a Redis gives it. There are several for one value.</summary>
    private bool IsSameInRedis(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        using var theirs = new RespWriter { BytesMax = int.MaxValue };
        var mark = view.Mark();
        var isStored = TryStore(key, value, expireAtMs);
        _ = MirrorMessage.WriteValue(theirs, view, key, PayloadReader.OldestRedis);
        view.UndoTo(mark);

        // An old Redis says only how long the key has left.
        return isStored && IsSame(key, theirs.Written, expireAtMs, toleranceMs: 10, PayloadReader.OldestRedis);
    }

    private void Store(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        var isStored = TryStore(key, value, expireAtMs);
        _counts = _counts with { Keys = _counts.Keys + 1, SetAside = _counts.SetAside + (isStored ? 0 : 1) };
        if (!isStored)
        {
            setAside.Note(mirror.Prefix, key, view.WallMs);
        }
    }

    private bool TryStore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        if (value.SequenceEqual(MirrorMessage.TooLong) || view.IsFeed(key))
        {
            return false;
        }

        if (value.IsEmpty || (expireAtMs != 0 && expireAtMs <= view.WallMs))
        {
            _ = view.Remove(key);
            return true;
        }

        var mark = view.Mark();
        _ = view.Remove(key);
        var rules = new RdbRules(level);
        if (RdbPayload.TryOpen(value, out var content, rules.NewestVersion) && ValueDump.TryStore(view, key, content, view.ClockOffset.FromWall(expireAtMs), rules))
        {
            return true;
        }

        view.UndoTo(mark);
        return false;
    }
}
