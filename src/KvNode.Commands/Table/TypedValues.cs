using KvNode.Storage;

namespace KvNode.Commands.Table;

// Collections by type: one line for each type in each context. On a key of another type the call answers WRONGTYPE, and the
// command ends when it sees IsWrongType. Every value is to be disposed.
internal ref partial struct ReadContext
{
    public HashValue Hash(ReadOnlySpan<byte> key) => Opened(Db.Hash(key));

    public SetValue Set(ReadOnlySpan<byte> key) => Opened(Db.Set(key));

    public ListValue List(ReadOnlySpan<byte> key) => Opened(Db.List(key));

    public SortedSetValue SortedSet(ReadOnlySpan<byte> key) => Opened(Db.SortedSet(key));

    public StreamValue Stream(ReadOnlySpan<byte> key) => Opened(Db.Stream(key));

    private T Opened<T>(T value)
        where T : ICollectionValue, allows ref struct
    {
        CountLookup(value.Exists);
        if (value.IsWrongType)
        {
            Reply.Error(RespError.WrongType);
        }

        return value;
    }
}

internal ref partial struct WriteContext
{
    public readonly HashValue Hash(ReadOnlySpan<byte> key) => Opened(Db.Hash(key));

    public readonly SetValue Set(ReadOnlySpan<byte> key) => Opened(Db.Set(key));

    public readonly ListValue List(ReadOnlySpan<byte> key) => Opened(Db.List(key));

    public readonly SortedSetValue SortedSet(ReadOnlySpan<byte> key) => Opened(Db.SortedSet(key));

    public readonly StreamValue Stream(ReadOnlySpan<byte> key) => Opened(Db.Stream(key));

    private readonly T Opened<T>(T value)
        where T : ICollectionValue, allows ref struct
    {
        if (value.IsWrongType)
        {
            Reply.Error(RespError.WrongType);
        }

        return value;
    }
}
