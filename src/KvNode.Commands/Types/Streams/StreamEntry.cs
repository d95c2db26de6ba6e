using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The fields and values of a command, as <see cref="StreamFields"/> holds them.</summary>
internal readonly ref struct StreamEntry
{
    private readonly byte[] _buffer = [];
    private readonly int _length;

    /// <param name="first">The first field among the arguments; the rest is all of the entry.</param>
    public StreamEntry(CommandArgs args, int first)
    {
        var bytes = (long)StreamFields.NumberBytesMax;
        for (var i = first; i < args.Count; i++)
        {
            bytes += StreamFields.BytesOf(args[i].Length);
        }

        IsTooLong = bytes > StreamValue.EntryBytesMax;
        if (IsTooLong)
        {
            return;
        }

        _buffer = BufferPool.Rent<byte>((int)bytes);
        _length = StreamFields.WriteNumber(_buffer, args.Count - first);
        for (var i = first; i < args.Count; i++)
        {
            _length += StreamFields.WriteWord(_buffer.AsSpan(_length), args[i]);
        }
    }

    /// <summary>No store takes it.</summary>
    public bool IsTooLong { get; }

    public ReadOnlySpan<byte> Bytes => _buffer.AsSpan(0, _length);

    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            BufferPool.Return(_buffer);
        }
    }
}
