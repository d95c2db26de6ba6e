using System.Globalization;
using System.Text;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Format;

/// <summary>Says which shard a history is of. The leader rewrites it when that changes. A cluster that has never been a shard has none.</summary>
/// <param name="Ids">Each id that the cluster has had as a shard, the latest last.</param>
/// <param name="Others">The shards that it knows; empty: it is no shard any more.</param>
/// <param name="Slots">Its slots, as ranges.</param>
/// <remarks>PERSISTED, in an <see cref="Envelope"/>: these three as lines of ASCII. Ids are hexadecimal, with blanks between them. A reader ignores further lines.</remarks>
internal sealed record ShardNote(ulong[] Ids, ulong[] Others, string Slots)
{
    /// <summary>The present state of a cluster that is no shard.</summary>
    public static ShardNote OfWholeCluster { get; } = new([], [], "0-16383");

    public ulong Id => Ids[^1];

    public bool HasLeft => Others.Length == 0;

    /// <summary>For people.</summary>
    public string Text => $"{(HasLeft ? $"formerly shard {Id:x16}, now" : $"shard {Id:x16}")} with {(Slots.Length == 0 ? "no slots" : $"slots {Slots}")}";

    private string Content => $"{Line(Ids)}\n{Line(Others)}\n{Slots}\n";

    public static string NameIn(HistoryId history) => $"{history}/shard";

    /// <param name="damaged">Hears of damage.</param>
    /// <returns>Null when there is none, or when it is damaged or has another key. It holds no data, so a reader goes on without it.</returns>
    public static ShardNote? TryRead(IObjectStore store, HistoryId history, Action<string>? damaged = null)
    {
        try
        {
            return Envelope.TryRead(store, NameIn(history), bytesMin: 0) is not { } bytes ? null
                : Encoding.ASCII.GetString(bytes).Split('\n') is [{ Length: > 0 } ids, var others, var slots, ..] ? new ShardNote(IdsIn(ids), IdsIn(others), slots)
                : throw new InvalidDataException($"{store.Location}/{NameIn(history)} is malformed");
        }
        catch (InvalidDataException e)
        {
            damaged?.Invoke($"{e.Message}. It holds no data, and the next leader writes it again");
            return null;
        }
        catch (ArchiveKeyException)
        {
            return null;
        }
    }

    /// <summary>The note that follows a stored one.</summary>
    /// <param name="present">Has the present id only, or none if the cluster is no shard.</param>
    public static ShardNote? After(ShardNote? stored, ShardNote present) =>
        present with { Ids = [.. stored?.Ids.Except(present.Ids) ?? [], .. present.Ids] } is { Ids.Length: > 0 } note ? note : null;

    public bool Equals(ShardNote? other) => Content == other?.Content;

    public override int GetHashCode() => Content.GetHashCode(StringComparison.Ordinal);

    /// <summary>The two are of one shard, or one knows the other.</summary>
    public bool IsRelatedTo(ShardNote other) => Ids.Intersect([.. other.Ids, .. other.Others]).Any() || Others.Intersect(other.Ids).Any();

    public void Write(IObjectStore store, HistoryId history) => Envelope.Write(store, NameIn(history), Encoding.ASCII.GetBytes(Content));

    private static string Line(ulong[] ids) => string.Join(' ', ids.Select(static id => $"{id:x16}"));

    private static ulong[] IdsIn(string line) => Array.ConvertAll(line.Split(' ', StringSplitOptions.RemoveEmptyEntries), static word =>
        ulong.TryParse(word, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : throw new InvalidDataException("the note of a shard is malformed"));
}
