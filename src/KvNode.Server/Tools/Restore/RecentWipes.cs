using System.Text;
using KvNode.Archive;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Tools;

/// <summary>The last PDELs and flushes of one shard's replay that may have deleted keys with some prefixes.</summary>
/// <remarks><c>kvnode log</c> shows the time of a deletion, and a restore to that very time includes the deletion. Over shards it may include only a part,
/// because each shard has a line with a time of its own. The operator would then get a part of the keys back, and believe that these are all.</remarks>
internal sealed class RecentWipes(IReadOnlyList<string> prefixes)
{
    private readonly byte[][] _prefixes = [.. prefixes.Select(Encoding.UTF8.GetBytes)];

    // The deletions within Limits.WipeSpanMilliseconds of the newest one, oldest first.
    private readonly Queue<Wipe> _wipes = new();

    // The newest deletion of all the keys. An application's routine deletions of a few of them may follow it.
    private Wipe? _lastOfAll;

    /// <summary>Finds a deletion that has reached only some of its shards at the moment.</summary>
    /// <returns>For people; null: there is none.</returns>
    public static string? FindTorn(List<(RecentWipes Wipes, SlotSet Slots)> shards, SpreadRule rule, long momentMs)
    {
        foreach (var wipe in shards.SelectMany(static shard => shard.Wipes._wipes).Where(wipe => wipe.WallMs > momentMs - Limits.WipeSpanMilliseconds))
        {
            var slots = rule.SlotsOfPrefix(wipe.Command == "FLUSHALL" ? 0 : wipe.Database, wipe.Prefix);
            if (shards.Exists(shard => shard.Slots.Overlaps(slots) && !shard.Wipes._wipes.Any(other => AreAlike(wipe, other))))
            {
                return Describe(wipe, shards.SelectMany(static shard => shard.Wipes._wipes), "has reached only some shards at this time, so a part of its keys would be missing");
            }
        }

        return null;
    }

    /// <param name="accident">A deletion after the replay. One of only a part of its keys was then routine.</param>
    /// <returns>For people; null: the replay has met no such deletion.</returns>
    public static string? DescribeLast(List<RecentWipes> shards, Wipe? accident = null)
    {
        const string Effect = "is part of the restored state, so its keys do not come back";
        if (shards.SelectMany(static shard => shard._wipes).MaxBy(static wipe => wipe.WallMs) is not { } last)
        {
            return null;
        }

        var text = Describe(last, shards.SelectMany(static shard => shard._wipes), Effect);
        Wipe[] ofAll = [.. shards.Select(static shard => shard._lastOfAll).OfType<Wipe>()];
        return ofAll.MaxBy(static wipe => wipe.WallMs) is { } earlier && !AreAlike(earlier, last) ? $"{Describe(earlier, ofAll, Effect)}. Later, {text}"
            : accident?.Exceeds(last) == true ? null : text;
    }

    public static bool AreAlike(Wipe first, Wipe second) => first.Command == second.Command && first.Pattern.AsSpan().SequenceEqual(second.Pattern);

    /// <summary>For people: the command and its time.</summary>
    public static string NameOf(Wipe wipe)
    {
        var pattern = wipe.Pattern is null ? "" : $" '{PrintableText.Of(Encoding.UTF8.GetString(wipe.Pattern))}'";
        return $"the {wipe.Command}{pattern} of {Moment.Text(wipe.WallMs)}";
    }

    /// <summary>The command may have deleted a key with one of the prefixes.</summary>
    public bool IsAbout(Wipe wipe) => Array.Exists(_prefixes, prefix => prefix.AsSpan().StartsWith(wipe.Prefix) || wipe.Prefix.AsSpan().StartsWith(prefix));

    /// <summary>The command deletes each key with one of the prefixes.</summary>
    public bool IsOfAll(Wipe wipe) => Array.TrueForAll(_prefixes, prefix => wipe.TakesAll(prefix));

    public void Add(Wipe wipe)
    {
        if (!IsAbout(wipe))
        {
            return;
        }

        _lastOfAll = IsOfAll(wipe) ? wipe : _lastOfAll;
        _wipes.Enqueue(wipe);
        while (_wipes.Peek().WallMs < wipe.WallMs - Limits.WipeSpanMilliseconds)
        {
            _ = _wipes.Dequeue();
        }
    }

    private static string Describe(Wipe wipe, IEnumerable<Wipe> parts, string effect)
    {
        var firstMs = parts
            .Where(other => AreAlike(wipe, other) && other.WallMs > wipe.WallMs - Limits.WipeSpanMilliseconds)
            .Min(static other => other.WallMs);
        return $"{NameOf(wipe with { WallMs = firstMs })} {effect}. To undo it, use --to-time {Moment.Text(firstMs - 1)}";
    }
}
