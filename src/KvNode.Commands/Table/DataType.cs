using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>A type of value: all that code outside the type's folder knows of it. Immutable; any thread.</summary>
/// <remarks>The type's own commands do not come through here. They call the type's struct, so the hot path has no virtual call.</remarks>
internal abstract class DataType
{
    private static readonly DataType?[] s_byTag = new DataType?[16];

    /// <summary>How the store keeps a value.</summary>
    public abstract ValueLayout Layout { get; }

    /// <summary>The name that TYPE answers and that SCAN's option TYPE takes.</summary>
    public abstract ReadOnlySpan<byte> Name { get; }

    /// <summary>The rows of its commands, in the order in which COMMAND lists them.</summary>
    public abstract CommandSpec[] Commands { get; }

    /// <summary>The type of a value that the store has.</summary>
    public static DataType Of(ValueKind tag) => s_byTag[(int)tag] ?? throw new InvalidOperationException($"no type of value has the tag {(int)tag}");

    /// <summary>Lets <see cref="Of"/> find the types. The list of all types calls it, before any other code of this assembly runs.</summary>
    public static void Register(IEnumerable<DataType> types)
    {
        foreach (var type in types)
        {
            Invariant.Check(s_byTag[(int)type.Layout.Tag] is null, "each type of value has a tag of its own");
            s_byTag[(int)type.Layout.Tag] = type;
        }
    }

    /// <summary>The answer of OBJECT ENCODING: how a Redis with its default settings would hold the value.</summary>
    /// <param name="key">It holds a value of this type.</param>
    public abstract ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key);
}
