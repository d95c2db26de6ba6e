using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The limits of a node under one state of the settings. Immutable.</summary>
/// <param name="OfGroups">By the position of their namespaces. One that only counts has null.</param>
internal sealed record PresentLimits(ClusterSettings Settings, SizeParts Parts, SizeLimit Other, SizeLimit?[] OfGroups)
{
    /// <summary><see cref="Other"/> comes first.</summary>
    public SizeLimit[] All { get; } = [Other, .. OfGroups.OfType<SizeLimit>()];

    /// <summary>The same as a set.</summary>
    public LimitSet Set { get; } = OfGroups.Index().Where(static limit => limit.Item is not null)
        .Aggregate(LimitSet.Of(KeyGroups.Rest), static (set, limit) => set | LimitSet.Of(limit.Index));

    public bool HasNamespaceLimits => All.Length > 1;

    /// <param name="group">One of the <see cref="Set"/>.</param>
    public SizeLimit this[int group] => group == KeyGroups.Rest ? Other : OfGroups[group]!;

    public SizeLimit? Find(string name) => Array.Find(All, limit => limit.Rule.Name == name);

    /// <summary>Those of some limits for which a condition holds.</summary>
    public LimitSet Where(LimitSet limits, Func<SizeLimit, bool> holds)
    {
        var found = default(LimitSet);
        for (var left = limits & Set; !left.IsEmpty; left = left.WithoutFirst)
        {
            found |= holds(this[left.First]) ? LimitSet.Of(left.First) : default;
        }

        return found;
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
        return Task.WhenAll(all.Where(limit => limit == first || limit.Rule.Size.Bytes > limit.Rule.BytesMax).Select(static limit => limit.CheckAsync()));
    }

    /// <inheritdoc cref="Commands.Table.Features.IFeatureHost.IsFullUnder"/>
    public bool IsFullUnder(byte[] prefix)
    {
        var present = Present;
        var namespaces = present.Settings.Namespaces;
        return (namespaces.LimitOf(database: 0, prefix) is null && present.Other.IsFull)
            || namespaces.All.Index().Any(space => present.OfGroups[space.Index] is { IsFull: true } && space.Item.Database == 0 && space.Item.Prefixes.Overlap(prefix));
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

            SizeLimit?[] ofGroups = [.. settings.Namespaces.All.Select((space, group) =>
                space.HasLimit ? Keep(old, new SizeRule(space.Name, space.MaxMemoryBytes, space.Policy, parts, group)) : null)];
            var present = new PresentLimits(settings, parts, Keep(old, SizeRule.OfOther(settings, parts)), ofGroups);
            foreach (var removed in old.All.Except(present.All))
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
