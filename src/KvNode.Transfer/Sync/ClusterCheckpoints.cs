using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Shards;

namespace KvNode.Transfer.Sync;

/// <summary>The checkpoints of a sync in a Redis Cluster. One thread.</summary>
/// <remarks>
/// <para>PERSISTED in the target:</para>
/// <code>
/// KEY                 the global checkpoint: all slots had everything up to here
/// KEY:{tag}           the checkpoint of the last batch of one slot, written in its transaction
/// KEY:master:{tag}    floor, witnesses' slots, global checkpoint; one such witness at each master
/// </code>
/// <para>The checkpoint of a slot is old as well when nobody writes there. So only a witness shows that a failover has lost batches. The stream
/// begins again at the oldest witness, and each slot passes over what it has.</para>
/// </remarks>
internal sealed class ClusterCheckpoints(ClusterNodes nodes, string key)
{
    private static readonly string[] Tags = MakeTags();

    // The stream cannot begin before this offset, because the checkpoints of the slots were deleted there.
    private long _floor;

    // The slots that hold a witness, and what was written there last.
    private int[] _witnesses = [];
    private string _testimony = "";
    private bool _isSaved;

    /// <summary>The checkpoint that each slot has got last; null: none since the full sync began.</summary>
    public SyncCheckpoint?[] OfSlots { get; } = new SyncCheckpoint?[ClusterSlots.Count];

    /// <summary>Null: there is none to go on from.</summary>
    public SyncCheckpoint? Global { get; private set; }

    public string KeyOf(int slot) => $"{key}:{{{Tags[slot]}}}";

    /// <summary>Reads where the stream has to begin, and what the slots have beyond.</summary>
    public void Load()
    {
        Global = ReadStart();
        if (Global is not null)
        {
            ReadSlots(Global.FullSyncId).CopyTo(OfSlots, 0);
            Save(Global);
        }
    }

    /// <summary>A new full sync begins, or the target was emptied: no slot has a checkpoint.</summary>
    public void Reset(long floor)
    {
        Array.Clear(OfSlots);
        (_floor, _isSaved) = (floor, false);
    }

    /// <summary>Notes that all slots have everything up to a checkpoint.</summary>
    /// <exception cref="CheckpointLostException">Somebody has emptied a master.</exception>
    public void Save(SyncCheckpoint checkpoint)
    {
        var witnesses = checkpoint.Id.Length == 0 ? [] : nodes.LastSlots;
        var testimony = string.Create(CultureInfo.InvariantCulture, $"{_floor} {string.Join(',', witnesses)} {checkpoint}");
        string[][] commands = [.. witnesses.Select(slot => Set(WitnessOf(slot), testimony, _witnesses.Contains(slot))), Set(key, checkpoint.ToString(), exists: true)];
        if (Array.Exists(nodes.AskAll(commands), static reply => reply.IsNull))
        {
            Forget();
            throw new CheckpointLostException();
        }

        var others = _witnesses.Except(witnesses).ToArray();
        (Global, _witnesses, _testimony, _isSaved) = (checkpoint, witnesses, testimony, true);
        Delete(others.Select(WitnessOf));

        string[] Set(string name, string value, bool exists) => exists && _isSaved ? ["SET", name, value, "XX"] : ["SET", name, value];
    }

    /// <summary>Each master still has what <see cref="Save"/> has written.</summary>
    public bool AreAsSaved() =>
        nodes.Ask("GET", key).ToString() == Global?.ToString() && Read(_witnesses.Select(WitnessOf)).All(text => text == _testimony);

    /// <summary>The next start copies all keys anew.</summary>
    public void Forget() => _ = nodes.Ask("SET", key, SyncCheckpoint.Forgotten(Global?.Places ?? ""));

    /// <summary>Every slot has what the global checkpoint says, so the checkpoints of the slots can go.</summary>
    /// <param name="forgets">The others go too.</param>
    public void Close(bool forgets)
    {
        if (forgets)
        {
            Delete(_witnesses.Select(WitnessOf).Prepend(key));
        }
        else
        {
            _floor = Global!.Offset;
            Save(Global);
        }

        Delete(Enumerable.Range(0, ClusterSlots.Count).Select(KeyOf));
    }

    /// <summary>Reads the checkpoints of all slots, as far as they belong to a full sync.</summary>
    public SyncCheckpoint?[] ReadSlots(string fullSyncId) =>
        [.. Read(Enumerable.Range(0, ClusterSlots.Count).Select(KeyOf))
            .Select(text => SyncCheckpoint.Read(text) is { } checkpoint && checkpoint.FullSyncId == fullSyncId ? checkpoint : null)];

    /// <summary>Reads the checkpoint up to which every master has everything.</summary>
    /// <returns>Null: all keys have to be copied.</returns>
    public SyncCheckpoint? ReadStart()
    {
        var whole = SyncCheckpoint.Parse(nodes.Ask("GET", key).ToString());
        var found = Read(Enumerable.Range(0, ClusterSlots.Count).Select(WitnessOf)).Select(Witness.Parse).ToArray();
        _witnesses = [.. Enumerable.Range(0, found.Length).Where(slot => found[slot] is not null)];
        var newest = found.Where(witness => witness is not null && witness.Checkpoint.FullSyncId == whole?.FullSyncId).MaxBy(static witness => witness!.Checkpoint.Offset);
        if (whole is null || newest is null || newest.Checkpoint.Offset < whole.Offset)
        {
            // Release 1.0.0 writes no witnesses.
            _floor = whole?.Offset ?? 0;
            return whole;
        }

        var all = Array.ConvertAll(newest.Slots, slot => found[slot]);
        if (Array.Exists(all, witness => witness?.Checkpoint.FullSyncId != whole.FullSyncId))
        {
            return null;
        }

        _floor = all.Max(static witness => witness!.Floor);
        var checkpoints = all.Select(static witness => witness!.Checkpoint).Append(whole).ToArray();
        var start = checkpoints.MinBy(static checkpoint => checkpoint.Offset)!;
        return start.Offset < _floor ? null
            : start with { HoldsTimes = Array.Exists(checkpoints, static checkpoint => checkpoint.HoldsTimes), Step = checkpoints.Max(static checkpoint => checkpoint.Step) };
    }

    /// <summary>Short words, one for each slot: a key with the word in braces belongs there.</summary>
    private static string[] MakeTags()
    {
        var tags = new string[ClusterSlots.Count];
        for (var (number, left) = (0, tags.Length); left > 0; number++)
        {
            var tag = number.ToString(CultureInfo.InvariantCulture);
            var slot = ClusterSlots.Of(Encoding.ASCII.GetBytes(tag));
            left -= tags[slot] is null ? 1 : 0;
            tags[slot] ??= tag;
        }

        return tags;
    }

    private string WitnessOf(int slot) => $"{key}:master:{{{Tags[slot]}}}";

    private IEnumerable<string> Read(IEnumerable<string> keys) =>
        nodes.AskAll([.. keys.Select(static name => (string[])["GET", name])]).Select(static reply => reply.ToString());

    private void Delete(IEnumerable<string> keys) => _ = nodes.AskAll([.. keys.Select(static name => (string[])["DEL", name])]);

    /// <param name="Slots">Of all witnesses that were written with this one.</param>
    private sealed record Witness(long Floor, int[] Slots, SyncCheckpoint Checkpoint)
    {
        public static Witness? Parse(string text) =>
            text.Split(' ', 3) is [var floor, var slots, var rest] && SyncCheckpoint.Parse(rest) is { } checkpoint
            && long.TryParse(floor, NumberStyles.None, CultureInfo.InvariantCulture, out var offset)
            && Array.ConvertAll(slots.Split(','), static slot => ushort.TryParse(slot, CultureInfo.InvariantCulture, out var number) ? number : int.MaxValue) is var numbers
            && numbers.Max() < ClusterSlots.Count
                ? new Witness(offset, numbers, checkpoint)
                : null;
    }
}
