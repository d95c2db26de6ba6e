using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>How far the cluster is with a source.</summary>
internal enum SourcePhase
{
    /// <summary>Nothing has been copied. The cluster's own keys are still there.</summary>
    Connect,

    /// <summary>The source's keys are being stored, to replace the cluster's own.</summary>
    Copy,

    /// <summary>All keys are there, and the source's writes follow.</summary>
    Follow,
}

/// <summary>The Redis that the cluster follows, and the offset of its stream up to which all is stored. It never changes.</summary>
internal sealed record Source(string Host, int Port)
{
    private const int Fields = 7;

    public SourcePhase Phase { get; init; }

    /// <summary>Before the first full sync.</summary>
    public const string NoId = "?";

    /// <summary>The name of the source's history: 40 hexadecimal digits, or <see cref="NoId"/>.</summary>
    public string Id { get; init; } = NoId;

    /// <summary>Bytes of the stream since that history began.</summary>
    public long Offset { get; init; }

    /// <summary>The database that the stream speaks of at this offset.</summary>
    public int Database { get; init; }

    /// <summary>Full syncs begun so far. The remains of one that did not end cannot be mistaken for a part of the next.</summary>
    public int Copies { get; init; }

    /// <summary>The write that brought this record: another write has another one.</summary>
    public long Revision { get; init; }

    public string Address => $"{Host}:{Port}";

    /// <summary>As it is stored, and as it stands in the log.</summary>
    public byte[] Text => Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{Host}\n{Port}\n{(int)Phase}\n{Id}\n{Offset}\n{Database}\n{Copies}"));

    public static Source Parse(ReadOnlySpan<byte> text, long revision)
    {
        var fields = Encoding.UTF8.GetString(text).Split('\n');
        Invariant.Check(fields.Length == Fields, "a source is stored with all its fields");
        return new Source(fields[0], NumberOf(fields[1]))
        {
            Phase = (SourcePhase)NumberOf(fields[2]),
            Id = fields[3],
            Offset = long.Parse(fields[4], CultureInfo.InvariantCulture),
            Database = NumberOf(fields[5]),
            Copies = NumberOf(fields[6]),
            Revision = revision,
        };
    }

    private static int NumberOf(string field) => int.Parse(field, CultureInfo.InvariantCulture);
}

/// <summary>The keys of a source on their way.</summary>
internal interface ISourceCopy
{
    /// <summary>Keys stored so far.</summary>
    long Keys { get; }

    long Bytes { get; }

    /// <summary>As the source has announced them; 0: it does not know.</summary>
    long BytesInAll { get; }
}

/// <summary>The connection with the source, as the leader knows it.</summary>
internal sealed record SourceProgress
{
    public bool IsConnected { get; init; }

    public ISourceCopy? Copy { get; init; }

    /// <summary>Keys and commands that were left out since the last connection.</summary>
    public long Skipped { get; init; }

    /// <summary>Why the last connection ended; empty: it did not.</summary>
    public string Problem { get; init; } = "";

    /// <summary>The last result of the <see cref="ModuleSettingsCheck"/>.</summary>
    public string SettingsProblem { get; init; } = "";
}

/// <summary>The source as the log has it up to now. The apply thread changes it; any thread reads.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>: 'p' -> <see cref="Source.Text"/>.</remarks>
internal sealed class SourceState
{
    private ClusterState _cluster = null!;
    private volatile Source? _current;
    private volatile SourceProgress _progress = new();
    private volatile int _orders;

    /// <summary>Null: the cluster has its own data.</summary>
    public Source? Current => _current;

    /// <summary>This switch is on while the cluster has a source.</summary>
    public FeatureSwitch InUse { get; } = new();

    /// <summary>How often somebody has told the cluster whom to follow, or nobody, as far as this node knows. Any thread.</summary>
    public int Orders => _orders;

    /// <summary>Of this node, if it leads. Any thread.</summary>
    public SourceProgress Progress
    {
        get => _progress;
        set
        {
            _progress = value;
            _cluster.IsSourceLinked = value is { IsConnected: true, Copy: null };
        }
    }

    /// <summary>The address of the Sentinel whose order this node has refused last, for the log. Any thread.</summary>
    public string? RefusedSentinel { get; set; }

    public static ReadOnlySpan<byte> Key => "p"u8;

    public void Attach(ClusterState state) => _cluster = state;

    /// <summary>A transaction of the source's commands begins.</summary>
    /// <param name="skips">The cluster need not have what it cannot store.</param>
    public void BeginReplay(bool skips) => _cluster.BeginReplay((view, hasRefused) =>
    {
        // The source has done the write that was refused. So the cluster lacks something that stands before its offset, and needs a full sync.
        // The same entry says so: the leader may be gone after it.
        if (((hasRefused && !skips) || _cluster.ReplayLacksWrite) && _current is { Phase: SourcePhase.Follow } source)
        {
            Change(view, (source with { Phase = SourcePhase.Connect }).Text);
        }
    });

    public void Load(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        _current = view.TryGetRecord(Key, out var text) && view.TryGetInfo(Key, out var info) ? Source.Parse(text, info.Revision) : null;
        _cluster.HasSourceKeys = _current is { Phase: SourcePhase.Follow };
        _cluster.Primary = _current?.Address;
        InUse.IsOn = _current is not null;
    }

    /// <param name="text">See <see cref="Source.Text"/>; empty: there is no source any more.</param>
    public void Change(WriteView view, ReadOnlySpan<byte> text)
    {
        using (var system = new SystemDatabase(view))
        {
            if (text.IsEmpty)
            {
                _ = view.Remove(Key);
            }
            else
            {
                view.SetString(Key, text);
            }
        }

        Load(view);
        _orders += _current is null or { Id: Source.NoId } ? 1 : 0;
    }
}
