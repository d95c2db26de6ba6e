using System.Runtime.CompilerServices;
using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>The part of the replicated state that a node also has in memory, beside its store: its features. Entries of the log change both.</summary>
internal sealed class ClusterState
{
    private static int s_slots;

    private readonly List<IFeature> _features = [];
    private IFeature?[] _slots = [];

    public ClusterState(CommandTable table)
    {
        Table = table;
        foreach (var feature in table.Features)
        {
            feature.AddTo?.Invoke(this);
        }

        foreach (var feature in _features)
        {
            feature.Attach(this);
        }
    }

    public CommandTable Table { get; }

    /// <summary>In the order of the program's list.</summary>
    public IReadOnlyList<IFeature> Features => _features;

    /// <summary>The feature of exactly this class, at the cost of an array index. The program's list must have it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public T Feature<T>()
        where T : class, IFeature => Unsafe.As<T>(_slots[Slot<T>.Index])!;

    /// <inheritdoc cref="IFeature.Load"/>
    public void Load(KeyspaceView view)
    {
        foreach (var feature in _features)
        {
            feature.Load(view);
        }
    }

    /// <summary>Only the lines of the program's list call it, while the state is being created.</summary>
    public void Add<T>(T feature)
        where T : class, IFeature
    {
        Array.Resize(ref _slots, Math.Max(_slots.Length, Slot<T>.Index + 1));
        _slots[Slot<T>.Index] = feature;
        _features.Add(feature);
    }

    /// <summary>A class has the same slot in every state of the process.</summary>
    private static class Slot<T>
    {
        public static readonly int Index = Interlocked.Increment(ref s_slots) - 1;
    }
}
