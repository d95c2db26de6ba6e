using System.Collections.Immutable;
using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>The wishes of people for the copying from one source.</summary>
/// <param name="Copies">So often all keys were wanted anew.</param>
/// <param name="Flushes">The target was to lose its keys first, the last time.</param>
internal readonly record struct SyncOrder(bool IsPaused, int Copies, bool Flushes);

/// <summary>The orders that the HTTP interface got for sources. All nodes know them, so the next leader does the same.</summary>
/// <param name="Restarts">So often everything was to begin again.</param>
/// <remarks>PERSISTED in the setting <c>sync-orders</c>: <c>restarts address=paused,copies,flushes ...</c></remarks>
internal sealed record SyncOrders(int Restarts, ImmutableSortedDictionary<string, SyncOrder> Sources)
{
    public static SyncOrders None { get; } = new(0, ImmutableSortedDictionary.Create<string, SyncOrder>(StringComparer.Ordinal));

    public string Text => ReferenceEquals(this, None) ? "" : string.Join(' ',
        Sources.Select(static pair => string.Create(CultureInfo.InvariantCulture, $"{pair.Key}={(pair.Value.IsPaused ? 1 : 0)},{pair.Value.Copies},{(pair.Value.Flushes ? 1 : 0)}"))
            .Prepend(Restarts.ToString(CultureInfo.InvariantCulture)));

    /// <returns>Null: it is no such text.</returns>
    public static SyncOrders? Parse(string text)
    {
        var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (words.Length == 0 || !int.TryParse(words[0], NumberStyles.None, CultureInfo.InvariantCulture, out var restarts))
        {
            return words.Length == 0 ? None : null;
        }

        var sources = None.Sources;
        foreach (var word in words[1..])
        {
            if (word.Split('=') is not [var address, var order] || order.Split(',') is not [var paused, var copies, var flushes]
                || !int.TryParse(copies, NumberStyles.None, CultureInfo.InvariantCulture, out var count))
            {
                return null;
            }

            sources = sources.SetItem(address, new SyncOrder(paused == "1", count, flushes == "1"));
        }

        return new SyncOrders(restarts, sources);
    }

    public SyncOrder Of(string address) => Sources.GetValueOrDefault(address);
}
