using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The large values that writes in flight may leave in their keys. An estimate cannot see them, because it looks at the applied state.</summary>
/// <remarks>Sizes have the unit of <see cref="CommandCost"/>. Keys share slots by their hash, in all databases, so a size may be too high.
/// Any thread.</remarks>
internal sealed class PendingValues(CommandTable table)
{
    // The slot of the writes whose keys are not known.
    private const int AnyKey = Limits.PendingValueSlots;

    private readonly Lock _lock = new();

    // Of other nodes' writes, with the index of the entry that releases each.
    private readonly Queue<(ulong Index, int Slot)> _expected = new();
    private readonly List<int> _noted = [];
    private Slot[] _slots = [];
    private ArgRange[] _ranges = [];
    private volatile int _held;
    private long _version;

    /// <summary>Read it before the view of an estimate is opened. Writes that end later still count for that estimate.</summary>
    public long Version => Volatile.Read(ref _version);

    /// <summary>False: all sizes are 0 for an estimate of this <see cref="Version"/>.</summary>
    public bool HasAny(long version) => _held > 0 || Version != version;

    /// <summary>The largest value that the command may find and its estimate has not seen.</summary>
    public long SizeFor(CommandSpec spec, CommandArgs args, long version)
    {
        if (!HasAny(version))
        {
            return 0;
        }

        using var locked = _lock.EnterScope();
        var size = _slots[AnyKey].SizeSince(version);
        if (spec.KeyRules.TargetWordFrom > 0)
        {
            // The patterns of SORT name further keys.
            foreach (ref var slot in _slots.AsSpan())
            {
                size = Math.Max(size, slot.SizeSince(version));
            }
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            size = Math.Max(size, _slots[SlotOf(args[at])].SizeSince(version));
        }

        return size;
    }

    /// <summary>Notes a write of this node, or a transaction.</summary>
    /// <param name="held">Gets the slots for <see cref="Release(List{int})"/>.</param>
    public void Add(ReadOnlySpan<byte> commands, long size, List<int> held)
    {
        using var locked = _lock.EnterScope();
        if (_slots.Length == 0)
        {
            (_slots, _ranges) = (new Slot[AnyKey + 1], new ArgRange[CommandLimits.PromptArgumentsMax]);
        }

        while (!commands.IsEmpty)
        {
            if (!CommandReader.TryParse(commands, _ranges.AsSpan(), out var args, out var consumed))
            {
                // It has so many arguments that the search for its keys would keep others waiting.
                Hold(AnyKey, size, held);
                return;
            }

            commands = commands[consumed..];
            if (table.TryFindRow(args, out var spec) && spec is WriteCommand && spec.ArityFits(args.Count))
            {
                Add(spec, args, size, held);
            }
        }
    }

    /// <summary>The writes are applied, or never will be.</summary>
    public void Release(List<int> held)
    {
        using var locked = _lock.EnterScope();
        foreach (var slot in held)
        {
            Release(slot);
        }

        held.Clear();
    }

    /// <summary>Notes another node's batch that has entered the log.</summary>
    public void Expect(ulong index, ReadOnlySpan<byte> payload)
    {
        var size = Math.Max(EntryHeader.SizeIn(payload), payload.Length);
        if (size < CommandLimits.LargeCommandBytes)
        {
            return;
        }

        using var locked = _lock.EnterScope();
        Add(EntryHeader.CommandsOf(payload), size, _noted);
        foreach (var slot in _noted)
        {
            _expected.Enqueue((index, slot));
        }

        _noted.Clear();
    }

    /// <summary>Views show the state up to this entry.</summary>
    public void NoteApplied(ulong index)
    {
        if (_held == 0)
        {
            return;
        }

        using var locked = _lock.EnterScope();
        while (_expected.TryPeek(out var next) && next.Index <= index)
        {
            Release(_expected.Dequeue().Slot);
        }
    }

    private static int SlotOf(ReadOnlySpan<byte> key)
    {
        var hash = new HashCode();
        hash.AddBytes(key);
        return (int)((uint)hash.ToHashCode() % Limits.PendingValueSlots);
    }

    private void Add(CommandSpec spec, CommandArgs args, long size, List<int> held)
    {
        if (CommandCost.SwapsDatabases(spec))
        {
            Hold(AnyKey, size, held);
        }
        else if (!spec.IsPlain || args.Count > CommandCost.FewArguments || args.Raw.Length >= Limits.PendingValueSizeMin)
        {
            size = spec.IsPlain && args.Count <= CommandCost.FewArguments ? args.Raw.Length : size;
            foreach (var at in new KeyPositions(spec, args))
            {
                Hold(SlotOf(args[at]), size, held);
            }

            for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
            {
                Hold(SlotOf(args[at]), size, held);
            }
        }
    }

    private void Hold(int index, long size, List<int> held)
    {
        ref var slot = ref _slots[index];
        slot.Size = Math.Max(slot.Size, size);
        slot.Writes++;
        held.Add(index);
        _held++;
    }

    private void Release(int index)
    {
        ref var slot = ref _slots[index];
        if (--slot.Writes == 0)
        {
            slot = new Slot { EndedSize = slot.Size, EndedVersion = _version + 1 };
            Volatile.Write(ref _version, slot.EndedVersion);
        }

        _held--;
    }

    private struct Slot
    {
        public int Writes;
        public long Size;
        public long EndedSize;
        public long EndedVersion;

        public readonly long SizeSince(long version) => Math.Max(Size, EndedVersion > version ? EndedSize : 0);
    }
}
