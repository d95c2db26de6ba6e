using System.Text;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The target of a dry run: it writes nothing, and notes the commands and databases that the real one needs.</summary>
internal sealed class DryTarget(ISyncTarget real) : ISyncTarget
{
    // A damaged file can have any number of names.
    private const int NamesMax = 1000;

    private readonly RespWriter _command = new() { BytesMax = int.MaxValue };

    /// <summary>Complete after <see cref="Wait"/>.</summary>
    public HashSet<string> Names { get; } = new(StringComparer.OrdinalIgnoreCase);

    public HashSet<int> Databases { get; } = [];

    public bool IsCluster => real.IsCluster;

    public bool HasFieldTimes => real.HasFieldTimes;

    public long KeyBytesMax => real.KeyBytesMax;

    public bool HasNewestStreams => real.HasNewestStreams;

    public bool IsRedis => real.IsRedis;

    public IEnumerable<ServerAddress> Masters => [];

    public int Count => 0;

    public int Bytes => 0;

    public void Dispose() => _command.Dispose();

    public string Open() => "";

    public RespWriter Begin(int database, int slot, long offset)
    {
        Wait();
        _ = Databases.Add(database);
        return _command;
    }

    public void AddForAll(int database, ReadOnlySpan<byte> command) => Begin(database, 0, 0).Raw(command);

    public void Commit(SyncCheckpoint checkpoint) => Wait();

    public void Wait()
    {
        if (_command.Length > 0 && Names.Count < NamesMax)
        {
            _ = Names.Add(Encoding.Latin1.GetString(CommandReader.Parse(_command.Written)[0]));
        }

        _command.Reset();
    }

    public void Check() => Wait();

    public ServerReply Ask(params string[] words) => new('$', Text: null, []);

    public void Close(bool forgets) => Wait();
}
