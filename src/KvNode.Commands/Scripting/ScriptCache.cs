namespace KvNode.Commands.Scripting;

/// <summary>Compiled scripts or libraries of this node, by the SHA-1 of their source, in lower case. Any thread.</summary>
/// <param name="sourceBytesMax">With more, it forgets all.</param>
internal sealed class ScriptCache<T>(long sourceBytesMax)
    where T : class
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, T> _compiled = new(StringComparer.Ordinal);
    private long _sourceBytes;

    public T? Find(string name)
    {
        lock (_lock)
        {
            return _compiled.GetValueOrDefault(name);
        }
    }

    public void Add(string name, T compiled, int sourceBytes)
    {
        lock (_lock)
        {
            _sourceBytes += sourceBytes;
            if (_sourceBytes > sourceBytesMax)
            {
                _compiled.Clear();
                _sourceBytes = sourceBytes;
            }

            _compiled[name] = compiled;
        }
    }
}
