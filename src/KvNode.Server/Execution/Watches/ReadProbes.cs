using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Finds out whether the keys of a read over several shards change while it runs. It is not replicated. Any thread.</summary>
/// <remarks>
/// <para>A front cannot read all shards at the same moment. So it first begins a probe at each of them, and reads only when all have begun. If no probe
/// has seen a change by the time of its read, each part shows its shard as it was at the moment between the two rounds. Equal values would not prove
/// that, because a key may come and go in between.</para>
/// <para>A probe is added, and then waits for <see cref="WatchedKeys.WhenPublishedAsync"/>. So it hears of each later batch. It costs the writes
/// nothing while there is none. Shards have only database 0.</para>
/// </remarks>
internal sealed class ReadProbes : IChangedKeys
{
    private readonly Lock _lock = new();
    private readonly HashSet<ReadProbe> _all = [];
    private readonly List<RangeProbe> _ranges = [];
    private readonly Dictionary<ulong, ProbesOfKey> _byKey = [];

    public bool IsEmpty
    {
        get
        {
            using var locked = _lock.EnterScope();
            return _all.Count == 0;
        }
    }

    public void Add(ReadProbe probe)
    {
        using var locked = _lock.EnterScope();
        _ = _all.Add(probe);
        if (probe is RangeProbe range)
        {
            _ranges.Add(range);
            return;
        }

        foreach (var hash in ((KeyProbe)probe).Hashes)
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_byKey, hash, out _).Add((KeyProbe)probe);
        }
    }

    /// <summary>The probe changes no more after this, and the caller may read it.</summary>
    public void Remove(ReadProbe probe)
    {
        using var locked = _lock.EnterScope();
        if (!_all.Remove(probe))
        {
            return;
        }

        if (probe is RangeProbe range)
        {
            _ = _ranges.Remove(range);
            return;
        }

        foreach (var hash in ((KeyProbe)probe).Hashes)
        {
            // Nearly all keys have one probe, so one search mostly does. A probe may name a key twice.
            if (_byKey.Remove(hash, out var probes) && probes.Without((KeyProbe)probe) is { } rest)
            {
                _byKey.Add(hash, rest);
            }
        }
    }

    public void Note(int database, ReadOnlySpan<byte> key)
    {
        if (database != 0)
        {
            return;
        }

        using var locked = _lock.EnterScope();
        if (_byKey.Count > 0 && _byKey.TryGetValue(KeyProbe.HashOf(key), out var probes))
        {
            probes.NoteAnyChange();
        }

        foreach (var range in _ranges)
        {
            range.Note(key);
        }
    }

    public void NoteAll()
    {
        using var locked = _lock.EnterScope();
        foreach (var probe in _all)
        {
            if (probe is not KeyProbe { Hashes.Length: 0 })
            {
                probe.NoteAnyChange();
            }
        }
    }

    /// <summary>This node has skipped entries, or begins to apply them.</summary>
    public void NoteSnapshot()
    {
        using var locked = _lock.EnterScope();
        foreach (var probe in _all)
        {
            probe.NoteAnyChange();
        }
    }

    /// <summary>An entry has changed the slot table. A key may change at another shard, and its slot may come back.</summary>
    public void NoteSlots(SlotTable? table)
    {
#if PLANTED_BUGS
        if (PlantedInFront.Is(FrontBug.RoundTwoIgnoresSlots))
        {
            return;
        }

#endif
        using var locked = _lock.EnterScope();
        foreach (var probe in _all)
        {
            if (!probe.HasSlotsOf(table))
            {
                probe.NoteAnyChange();
            }
        }
    }

    /// <summary>The apply thread's.</summary>
    public void EndEntry(WriteView view)
    {
        using var locked = _lock.EnterScope();
        foreach (var range in _ranges)
        {
            range.EndEntry(view);
        }
    }

    /// <summary>The probes of one key. Only a second one takes a list.</summary>
    private struct ProbesOfKey
    {
        private KeyProbe? _newest;
        private List<KeyProbe>? _earlier;

        /// <summary>A probe adds all its keys in a row, so it is the newest if it names this key again.</summary>
        public void Add(KeyProbe probe)
        {
            if (_newest is not null && _newest != probe)
            {
                (_earlier ??= []).Add(_newest);
            }

            _newest = probe;
        }

        /// <returns>Null: no probe is left.</returns>
        public readonly ProbesOfKey? Without(KeyProbe probe)
        {
            if (_newest != probe)
            {
                _ = _earlier?.Remove(probe);
                return this;
            }

            if (_earlier is not [.., var last])
            {
                return null;
            }

            _earlier.RemoveAt(_earlier.Count - 1);
            return this with { _newest = last };
        }

        public readonly void NoteAnyChange()
        {
            _newest!.NoteAnyChange();
            _earlier?.ForEach(static probe => probe.NoteAnyChange());
        }
    }
}

/// <summary>One read's part of the <see cref="ReadProbes"/>. Their lock guards it.</summary>
/// <param name="table">As the store has it before the probe is added.</param>
internal abstract class ReadProbe(SlotTable? table)
{
    /// <summary>The shard has served its slots all the time and by its rule, unless the probe <see cref="HasAnyChange"/>.</summary>
    public SlotTable Table { get; } = table ?? SlotTable.AllServed;

    /// <summary>No part of the read is known to be current.</summary>
    public bool HasAnyChange { get; private set; }

    public bool HasSlotsOf(SlotTable? present)
    {
        present ??= SlotTable.AllServed;
        return present.Served.Equals(Table.Served) && present.Rule.Equals(Table.Rule);
    }

    /// <summary>Any thread.</summary>
    public void NoteAnyChange() => HasAnyChange = true;
}

/// <summary>The probe of a read that names its keys. Without keys it looks only at the slots.</summary>
internal sealed class KeyProbe(SlotTable? table, ulong[] hashes) : ReadProbe(table)
{
    // A client must not be able to choose keys whose hashes collide.
    private static readonly long Seed = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long)));

    public ulong[] Hashes => hashes;

    /// <summary>One of the keys expires when the state's clock is there.</summary>
    public long EarliestExpiryMs { get; set; } = long.MaxValue;

    public static ulong HashOf(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key, Seed);
}
