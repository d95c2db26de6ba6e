using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The state of each key at a plain Redis when both sites agreed last. A plain Redis tells neither when a key was written, nor by
/// whom.</summary>
/// <remarks><para>A state is text: the SHA-1 of what DUMP returns there, a blank, and when the key expires. Empty: there is no such key.</para>
/// <para>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>: 'w' 'd' prefix -> hash: key -> state</para></remarks>
internal sealed class RedisStates(byte[] prefix)
{
    private readonly byte[] _name = [.. "wd"u8, .. prefix];

    public ReadOnlySpan<byte> Of(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var system = new SystemDatabase(view);
        return view.Hash(_name).TryGet(key, out var state) ? state : [];
    }

    public void Set(WriteView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> state)
    {
        using var system = new SystemDatabase(view);
        using var states = view.Hash(_name);
        if (state.IsEmpty)
        {
            _ = states.Remove(key);
        }
        else
        {
            _ = states.Set(key, state);
        }
    }

    /// <summary>The next keys in their order.</summary>
    /// <param name="after">Null: the first ones.</param>
    public List<(byte[] Key, byte[] State)> Page(KeyspaceView view, byte[]? after, int most)
    {
        var page = new List<(byte[], byte[])>();
        using var system = new SystemDatabase(view);
        using var states = view.Hash(_name).Scan(new KeyRange { Start = after, StartExclusive = after is not null });
        while (page.Count < most && states.MoveNext())
        {
            page.Add((states.Name.ToArray(), states.Value.ToArray()));
        }

        return page;
    }

    public void Clear(WriteView view)
    {
        using var system = new SystemDatabase(view);
        _ = view.Remove(_name);
    }
}
