using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The limits of a node under one state of the settings. Immutable.</summary>
/// <param name="OfGroups">By the position of their namespaces. One that only counts has null.</param>
internal sealed record PresentLimits(ClusterSettings Settings, SizeParts Parts, SizeLimit Other, SizeLimit?[] OfGroups)
{
    /// <summary><see cref="Other"/> comes first.</summary>
    public SizeLimit[] All { get; } = ListAll(Other, OfGroups);

    /// <summary>The same as a set.</summary>
    public LimitSet Set { get; } = SetOf(OfGroups);

    public bool HasNamespaceLimits => All.Length > 1;

    /// <param name="group">One of the <see cref="Set"/>.</param>
    public SizeLimit this[int group] => group == KeyGroups.Rest ? Other : OfGroups[group]!;

    public SizeLimit? Find(string name) => Array.Find(All, limit => limit.Rule.Name == name);

    /// <summary>Picks the limits for which a condition holds.</summary>
    public LimitSet Where(LimitSet limits, Func<SizeLimit, bool> holds)
    {
        var found = default(LimitSet);
        for (var left = limits & Set; !left.IsEmpty; left = left.WithoutFirst)
        {
            found |= holds(this[left.First]) ? LimitSet.Of(left.First) : default;
        }

        return found;
    }

    private static SizeLimit[] ListAll(SizeLimit other, SizeLimit?[] ofGroups)
    {
        List<SizeLimit> all = [other];
        foreach (var limit in ofGroups)
        {
            if (limit is not null)
            {
                all.Add(limit);
            }
        }

        return [.. all];
    }

    private static LimitSet SetOf(SizeLimit?[] ofGroups)
    {
        var set = LimitSet.Of(KeyGroups.Rest);
        for (var group = 0; group < ofGroups.Length; group++)
        {
            set |= ofGroups[group] is null ? default : LimitSet.Of(group);
        }

        return set;
    }
}

/// <summary>One <see cref="SizeLimit"/> for each limited namespace, and one for all other keys. Any thread.</summary>
/// <remarks>Each pass of each client asks whether any limit is near, so the answers for the namespaces are kept, and made again when one of their counts
/// changes. A client that writes elsewhere then pays a few loads, however many namespaces there are.</remarks>
internal sealed class SizeLimits
{
    private readonly EvictionParts _parts;
    private readonly WorkerCredit? _credit;
    private readonly Lock _gate = new();
    private volatile PresentLimits _present;
    private long _seenChanges = -1;
    private volatile bool _isNamespaceTight;
    private long _leastRoomBytes = long.MaxValue;

    public SizeLimits(EvictionParts parts, WorkerCredit? credit = null)
    {
        (_parts, _credit) = (parts, credit);
        var rule = SizeRule.OfOther(ClusterSettings.Default, parts.Store.Size.Parts);
        _present = new PresentLimits(ClusterSettings.Default, rule.Parts, new SizeLimit(rule, parts, Review), []);
        parts.Store.Size.Changed = NoteChange;
    }

    public PresentLimits Present
    {
        get
        {
            var present = _present;
            return ReferenceEquals(present.Settings, _parts.Stats.Settings) && present.Parts == _parts.Store.Size.Parts ? present : Renew();
        }
    }

    /// <summary>The cluster or a namespace has a limit. Without one, nothing else need be asked.</summary>
    public bool AreSet => _parts.Stats.Settings.HasLimits;

    /// <summary>The cluster has limited namespaces, and some limit is full or unsettled. Cheap.</summary>
    public bool AreNamespacesTight => AreSet && Present is { HasNamespaceLimits: true, Other: var other } && (_isNamespaceTight || other.IsFull || other.IsUnsettled);

    /// <summary>A client may have writes of so many bytes in flight under any limit. Cheap.</summary>
    public long RoomBytes
    {
        get
        {
            if (!AreSet)
            {
                return long.MaxValue;
            }

            var present = Present;
            var inFlight = _parts.Proposer.BytesInFlight + _parts.Proposer.BacklogBytes;
            return Math.Min(present.Other.RoomBytes, present.HasNamespaceLimits ? Math.Max(0, Volatile.Read(ref _leastRoomBytes) - inFlight) : long.MaxValue);
        }
    }

    /// <inheritdoc cref="SizeLimit.CheckAsync"/>
    public Task CheckAsync()
    {
        // Expired keys leave all counts at once, so the namespaces within their limits need no check of their own.
        var all = Present.All;
        var first = Array.Find(all, static limit => limit.Rule.BytesMax > 0);
        var due = Array.FindAll(all, limit => limit == first || limit.Rule.Size.Bytes > limit.Rule.BytesMax);
        return Task.WhenAll(Array.ConvertAll(due, static limit => limit.CheckAsync()));
    }

    /// <inheritdoc cref="Commands.Table.Features.IFeatureHost.IsFullUnder"/>
    public bool IsFullUnder(byte[] prefix)
    {
        var present = Present;
        var namespaces = present.Settings.Namespaces;
        var isFull = namespaces.LimitOf(database: 0, prefix) is null && present.Other.IsFull;
        for (var group = 0; group < present.OfGroups.Length; group++)
        {
            isFull |= present.OfGroups[group] is { IsFull: true } && namespaces.All[group] is { Database: 0 } space && space.Prefixes.Overlap(prefix);
        }

        return isFull;
    }

    private void NoteChange()
    {
        var present = Present;
        present.Other.NoteChange();
        if (present.HasNamespaceLimits && present.Parts.Changes != Volatile.Read(ref _seenChanges))
        {
            Review();
        }
    }

    private void Review()
    {
        lock (_gate)
        {
            var present = Present;
            Volatile.Write(ref _seenChanges, present.Parts.Changes);
            var (isFull, isUnsettled, leastRoom) = (false, false, long.MaxValue);
            foreach (var limit in present.All.AsSpan(1))
            {
                limit.NoteChange();
                isFull |= limit.IsFull;
                isUnsettled |= limit.IsUnsettled;
                leastRoom = Math.Min(leastRoom, limit.RoomOfNodeBytes);
            }

            _isNamespaceTight = isFull || isUnsettled;
            Volatile.Write(ref _leastRoomBytes, leastRoom);
            _credit?.HasFullNamespace = isFull || (present.HasNamespaceLimits && present.Other.IsFull);
        }
    }

    /// <summary>The settings change within a batch, and the store's groups after it. Meanwhile the limits stay as they were.</summary>
    private PresentLimits Renew()
    {
        lock (_gate)
        {
            var (old, settings, parts) = (_present, _parts.Stats.Settings, _parts.Store.Size.Parts);
            if ((ReferenceEquals(old.Settings, settings) && old.Parts == parts) || !parts.Groups.IsSameAs(settings.Namespaces.Groups))
            {
                return old;
            }

            var ofGroups = new SizeLimit?[settings.Namespaces.All.Count];
            for (var group = 0; group < ofGroups.Length; group++)
            {
                var space = settings.Namespaces.All[group];
                ofGroups[group] = space.HasLimit ? Keep(old, new SizeRule(space.Name, space.MaxMemoryBytes, space.Policy, parts, group)) : null;
            }

            var present = new PresentLimits(settings, parts, Keep(old, SizeRule.OfOther(settings, parts)), ofGroups);
            foreach (var removed in Array.FindAll(old.All, limit => Array.IndexOf(present.All, limit) < 0))
            {
                removed.Rule = removed.Rule with { BytesMax = 0 };
            }

            _present = present;
            Review();
            return present;
        }
    }

    private SizeLimit Keep(PresentLimits old, SizeRule rule)
    {
        var limit = old.Find(rule.Name) ?? new SizeLimit(rule, _parts, Review);
        limit.Rule = rule;
        return limit;
    }
}
