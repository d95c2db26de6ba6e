using System.Globalization;

namespace KvNode.Transfer.Sync;

/// <summary>How far a target is with its source. The target itself keeps it, and gets it in one step with the data.</summary>
/// <param name="Copy">Names the copy of all keys that this began with: places of an earlier one mean nothing.</param>
/// <param name="Id">The name of the source's history; empty while keys are copied.</param>
/// <param name="Offset">The place in the source's stream. While keys are copied it only counts the steps.</param>
/// <param name="Database">The one that the stream speaks of at this place.</param>
internal sealed record SyncCheckpoint(string Copy, string Id, long Offset, int Database)
{
    private const string None = "-";
    private const string Held = "held";

    /// <summary>Some keys of the target have no real times of expiry yet, see <see cref="SuspendedTtls"/>.</summary>
    public bool HoldsTimes { get; init; }

    /// <summary>Counts the further batches at this offset, so that no two batches have the same place.</summary>
    public int Step { get; init; }

    /// <summary>Nothing was copied yet.</summary>
    /// <param name="number">See <see cref="SyncOptions.Number"/>.</param>
    public static SyncCheckpoint Start(int number) => new($"{number}-{Guid.NewGuid().ToString("N")[..12]}", "", 0, 0);

    public bool IsOf(int number) => Copy.StartsWith($"{number}-", StringComparison.Ordinal);

    /// <returns>Null: nothing was copied to the end.</returns>
    public static SyncCheckpoint? Parse(string text) => Read(text) is { Id.Length: > 0 } place ? place : null;

    /// <returns>Null: there is none.</returns>
    public static SyncCheckpoint? Read(string text) =>
        text.Split(' ') is [var copy, var id, var offset, var database, .. var rest]
        && long.TryParse(offset, NumberStyles.None, CultureInfo.InvariantCulture, out var place)
        && int.TryParse(database, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new SyncCheckpoint(copy, id == None ? "" : id, place, number)
            {
                HoldsTimes = rest is [Held, ..],
                Step = rest is [.., var last] && int.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var step) ? step : 0,
            }
            : null;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{Copy} {(Id.Length == 0 ? None : Id)} {Offset} {Database}{(HoldsTimes ? " " + Held : "")}{(Step > 0 ? $" {Step}" : "")}");
}
