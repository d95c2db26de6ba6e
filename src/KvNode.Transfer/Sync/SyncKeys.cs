using System.Text;

namespace KvNode.Transfer.Sync;

/// <summary>Says which keys are copied, and where to.</summary>
/// <param name="Databases">Numbers at the source and at the target. Others keep their numbers.</param>
internal sealed record SyncRules(SyncKeys Keys, IReadOnlyDictionary<int, int> Databases)
{
    /// <summary>Everything is copied to where it was.</summary>
    public bool ArePlain => Keys.IsPlain && Databases.Count == 0;

    public int DatabaseOf(int database, ISyncTarget target)
    {
        var number = Databases.GetValueOrDefault(database, database);
        return number == 0 || !target.IsCluster ? number
            : throw new SyncException($"the source has keys in database {database}, and a Redis Cluster has database 0 only; --database {database}=0 puts them there");
    }
}

/// <summary>Says which keys are copied, and how they are called at the target.</summary>
/// <param name="only">Beginnings; none: all keys.</param>
/// <param name="except">Beginnings of keys that are not copied, whatever <paramref name="only"/> says.</param>
/// <param name="renames">Beginnings there and here. The first one that fits counts.</param>
internal sealed class SyncKeys(IReadOnlyList<string> only, IReadOnlyList<string> except, IReadOnlyList<(string Source, string Target)> renames)
{
    /// <summary>KvNode's own keys at a target begin with this.</summary>
    public const string OwnPrefix = "kvnode-sync:";

    // Other programs keep their checkpoints in the same way, and these checkpoints mean nothing elsewhere.
    private static readonly byte[][] Notes = [.. new[] { OwnPrefix, "redis-gunyu-checkpoint", "/redis-gunyu" }.Select(Encoding.UTF8.GetBytes)];

    private readonly byte[][] _only = [.. only.Select(Encoding.UTF8.GetBytes)];
    private readonly byte[][] _except = [.. except.Select(Encoding.UTF8.GetBytes)];
    private readonly (byte[] Source, byte[] Target)[] _renames =
        [.. renames.Select(static pair => (Encoding.UTF8.GetBytes(pair.Source), Encoding.UTF8.GetBytes(pair.Target)))];

    /// <summary>All keys are copied under their own names.</summary>
    public bool IsPlain { get; } = only.Count + except.Count + renames.Count == 0;

    public static bool IsNote(ReadOnlySpan<byte> key) => BeginsWithOne(key, Notes);

    public bool Has(ReadOnlySpan<byte> key) => !IsNote(key) && (_only.Length == 0 || BeginsWithOne(key, _only)) && !BeginsWithOne(key, _except);

    /// <summary>The key's name at the target.</summary>
    public ReadOnlySpan<byte> NameOf(ReadOnlySpan<byte> key)
    {
        foreach (var (source, target) in _renames)
        {
            if (key.StartsWith(source))
            {
                return (byte[])[.. target, .. key[source.Length..]];
            }
        }

        return key;
    }

    /// <summary>The keys of the source that have this name at the target.</summary>
    public IEnumerable<byte[]> SourcesOf(byte[] name) => _renames.Where(pair => name.AsSpan().StartsWith(pair.Target))
        .Select(pair => (byte[])[.. pair.Source, .. name.AsSpan(pair.Target.Length)]).Append(name).Where(key => Has(key) && NameOf(key).SequenceEqual(name));

    private static bool BeginsWithOne(ReadOnlySpan<byte> key, byte[][] beginnings)
    {
        foreach (var beginning in beginnings)
        {
            if (key.StartsWith(beginning))
            {
                return true;
            }
        }

        return false;
    }
}
