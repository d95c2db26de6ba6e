using System.Globalization;

namespace KvNode.Transfer.Sync;

/// <summary>How far a target is with its source. The target itself keeps it, and gets it in one step with the data.</summary>
/// <param name="FullSyncId">Names the full sync that this began with: checkpoints of an earlier one mean nothing.</param>
/// <param name="Id">The name of the source's history; empty while keys are copied.</param>
/// <param name="Offset">The offset in the source's stream. While keys are copied it only counts the steps.</param>
/// <param name="Database">The one that the stream speaks of at this offset.</param>
internal sealed record SyncCheckpoint(string FullSyncId, string Id, long Offset, int Database)
{
    private const string None = "-";
    private const string Held = "held";
    private const string Shared = "shared";
    private const string Elsewhere = "elsewhere";
    private const string Extra = "extra";
    private const string Expired = "expired";
    private const string Importing = "import=";
    private const string InPlaces = "places=";

    /// <summary>Some keys of the target have no real times of expiry yet, see <see cref="SuspendedTtls"/>.</summary>
    public bool HoldsTimes { get; init; }

    /// <summary>The full sync has found <see cref="ExtraKeys"/>, or could not look for them.</summary>
    public bool IsShared { get; init; }

    /// <summary>All these keys are outside the <see cref="Places"/>, so <c>--delete-extra</c> has nothing to delete.</summary>
    public bool IsSharedElsewhere { get; init; }

    /// <summary>The extra keys may be keys that the source has deleted since an earlier full sync.</summary>
    public bool MayHaveDeleted { get; init; }

    /// <summary>A key may have expired at the target only, and could not be read anew.</summary>
    public bool MayHaveExpired { get; init; }

    /// <summary>For people: why the target may differ from the source at this offset; empty: it does not.</summary>
    public string Doubt => this switch
    {
        { MayHaveDeleted: true } => "the target may have keys that the source has deleted; "
            + "--delete-extra deletes all keys that the source lacks wherever this sync copies to, and --keep-extra keeps them",
        { MayHaveExpired: true } => "keys may have expired at the target only, and the source does not let them be read anew; a restart of the sync copies all keys",
        _ => "",
    };

    /// <summary>Counts the further batches at this offset, so that no two batches have the same checkpoint.</summary>
    public int Step { get; init; }

    /// <summary>The text of the <see cref="SlotImports"/> at this offset.</summary>
    public string Imports { get; init; } = "";

    /// <summary>The text of the <see cref="TargetPlaces"/> at this offset.</summary>
    public string Places { get; init; } = "";

    /// <summary>The text that makes the next start copy all keys anew. Unlike an empty one, it shows that the target has keys of this sync, and where.</summary>
    public static string Forgotten(string places) => new SyncCheckpoint(None, "", 0, 0) { Places = places }.ToString();

    /// <summary>Nothing was copied yet.</summary>
    /// <param name="number">See <see cref="SyncOptions.Number"/>.</param>
    public static SyncCheckpoint Start(int number) => new($"{number}-{Guid.NewGuid().ToString("N")[..12]}", "", 0, 0);

    public bool IsOf(int number) => FullSyncId.StartsWith($"{number}-", StringComparison.Ordinal);

    /// <returns>Null: nothing was copied to the end.</returns>
    public static SyncCheckpoint? Parse(string text) => Read(text) is { Id.Length: > 0 } checkpoint ? checkpoint : null;

    /// <returns>Null: there is none.</returns>
    public static SyncCheckpoint? Read(string text) =>
        text.Split(' ') is [var fullSyncId, var id, var offset, var database, .. var rest]
        && long.TryParse(offset, NumberStyles.None, CultureInfo.InvariantCulture, out var position)
        && int.TryParse(database, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? new SyncCheckpoint(fullSyncId, id == None ? "" : id, position, number)
            {
                HoldsTimes = rest is [Held, ..],
                IsShared = rest.Contains(Shared),
                IsSharedElsewhere = rest.Contains(Elsewhere),
                MayHaveDeleted = rest.Contains(Extra),
                MayHaveExpired = rest.Contains(Expired),
                Imports = ValueOf(rest, Importing),
                Places = ValueOf(rest, InPlaces),
                Step = rest is [.., var last] && int.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var step) ? step : 0,
            }
            : null;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{FullSyncId} {(Id.Length == 0 ? None : Id)} {Offset} {Database}{(HoldsTimes ? " " + Held : "")}"
        + $"{(IsShared ? " " + Shared : "")}{(IsSharedElsewhere ? " " + Elsewhere : "")}{(MayHaveDeleted ? " " + Extra : "")}{(MayHaveExpired ? " " + Expired : "")}"
        + $"{(Imports.Length > 0 ? " " + Importing + Imports : "")}{(Places.Length > 0 ? " " + InPlaces + Places : "")}{(Step > 0 ? $" {Step}" : "")}");

    private static string ValueOf(string[] words, string name) => Array.Find(words, word => word.StartsWith(name, StringComparison.Ordinal))?[name.Length..] ?? "";
}
