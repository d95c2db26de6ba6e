using System.Collections.Concurrent;
using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Scripts or libraries of this node, by the SHA-1 of their source: its digits in lower case. Any thread; a search takes no lock.</summary>
/// <param name="sourceBytesMax">With more, it forgets all.</param>
internal sealed class ScriptCache<T>(long sourceBytesMax)
    where T : class
{
    private readonly Lock _adding = new();
    private readonly ConcurrentDictionary<byte[], T>.AlternateLookup<ReadOnlySpan<byte>> _compiled =
        new ConcurrentDictionary<byte[], T>(KeyComparer.Instance).GetAlternateLookup<ReadOnlySpan<byte>>();

    private long _sourceBytes;

    public T? Find(ReadOnlySpan<byte> name) => _compiled.TryGetValue(name, out var compiled) ? compiled : null;

    public void Clear()
    {
        lock (_adding)
        {
            _compiled.Dictionary.Clear();
            _sourceBytes = 0;
        }
    }

    public void Add(ReadOnlySpan<byte> name, T compiled, int sourceBytes)
    {
        lock (_adding)
        {
            _sourceBytes += sourceBytes;
            if (_sourceBytes > sourceBytesMax)
            {
                _compiled.Dictionary.Clear();
                _sourceBytes = sourceBytes;
            }

            _compiled[name] = compiled;
        }
    }
}
