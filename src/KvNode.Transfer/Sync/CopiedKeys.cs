using System.IO.Hashing;
using System.Runtime.InteropServices;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>The keys of a full sync, as 64-bit hashes in temporary files. Its memory does not grow with them. One thread.</summary>
/// <remarks>The first question turns the list into a hash table with linear probing. No key may be added after it.</remarks>
internal sealed class CopiedKeys(string directory) : IDisposable
{
    private const ulong Free = 0;

    private readonly BufferedStream _list = new(Spool.CreateFile(directory));
    private readonly FileStream _table = Spool.CreateFile(directory);
    private long _count;
    private long _buckets;

    public void Dispose()
    {
        _table.Dispose();
        _list.Dispose();
    }

    public void Add(int database, ReadOnlySpan<byte> key)
    {
        var hash = HashOf(database, key);
        _list.Write(BytesOf(ref hash));
        _count++;
    }

    public bool Contains(int database, ReadOnlySpan<byte> key)
    {
        if (_buckets == 0)
        {
            FillTable();
        }

        return TryFind(HashOf(database, key), out _);
    }

    private static ulong HashOf(int database, ReadOnlySpan<byte> key) => Math.Max(Free + 1, XxHash64.HashToUInt64(key, database));

    private static Span<byte> BytesOf(ref ulong hash) => MemoryMarshal.AsBytes(new Span<ulong>(ref hash));

    private void FillTable()
    {
        _buckets = (2 * _count) + 1;
        _table.SetLength(_buckets * sizeof(ulong));
        _list.Position = 0;
        for (var left = _count; left > 0; left--)
        {
            var hash = Free;
            _list.ReadExactly(BytesOf(ref hash));
            if (!TryFind(hash, out var position))
            {
                _table.Position = position;
                _table.Write(BytesOf(ref hash));
            }
        }
    }

    /// <param name="position">Of the hash, or of the free bucket for it.</param>
    private bool TryFind(ulong hash, out long position)
    {
        for (var bucket = (long)(hash % (ulong)_buckets); ; bucket = (bucket + 1) % _buckets)
        {
            var found = Free;
            position = bucket * sizeof(ulong);
            _table.Position = position;
            _table.ReadExactly(BytesOf(ref found));
            if (found == hash || found == Free)
            {
                return found == hash;
            }
        }
    }
}
