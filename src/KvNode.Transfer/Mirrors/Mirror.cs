using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Transfer.Mirrors;

/// <summary>The site whose value stays when both have changed a key.</summary>
internal enum MirrorWinner
{
    /// <summary>That of the later write.</summary>
    Later,
    Here,
    There,
}

/// <summary>The way that keys take.</summary>
internal enum MirrorDirection
{
    Both,

    /// <summary>The other site has what this one has, whatever its clients write.</summary>
    Out,

    /// <summary>The opposite.</summary>
    In,
}

/// <summary>A walk over all keys of the prefix. No change comes or goes before its end.</summary>
internal enum MirrorWalk
{
    None,

    /// <summary>The keys were there before the mirror: they count as changes that are older than all others.</summary>
    Old,

    /// <summary>The keys count as changed now.</summary>
    New,

    /// <summary>The other site has deleted all keys that it knew. So they go here too.</summary>
    Delete,
}

/// <summary>A prefix that the cluster shares with another one, and how far both are. It never changes.</summary>
/// <remarks>
/// <para>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>: 'w' 'm' prefix -> <see cref="Text"/>. <see cref="MirrorChanges"/> has the rest.</para>
/// <para>An offset is the number of a change, and each site counts its own.</para></remarks>
internal sealed record Mirror(byte[] Prefix)
{
    private const int Fields = 21;
    private static readonly byte[] s_start = "wm"u8.ToArray();

    /// <summary>The address of the other site; empty: that one calls this one.</summary>
    public string Url { get; init; } = "";

    public MirrorDirection Direction { get; init; }

    public MirrorWinner Winner { get; init; }

    /// <summary>This cluster's name: its id.</summary>
    public string Site { get; init; } = "";

    /// <summary>The other one's; empty: they have never met.</summary>
    public string OtherSite { get; init; } = "";

    /// <summary>Both sites have the same word here. A site that lost its state does not know it. That of a plain Redis is its run_id, which is another
    /// one after each restart.</summary>
    public string Pair { get; init; } = "";

    /// <summary>The other site has all changes of this one up to here.</summary>
    public long Confirmed { get; init; }

    /// <summary>No value is on its way that was written without knowing the changes up to here. So they can be forgotten.</summary>
    public long Settled { get; init; }

    /// <summary>The offset at which all keys were deleted here, the last time; 0: never.</summary>
    public long ClearedAt { get; init; }

    /// <summary>The other site's offset that was known here then.</summary>
    public long ClearedSeen { get; init; }

    public MirrorWalk Walk { get; init; }

    /// <summary>The first key that the walk has not passed.</summary>
    public byte[] WalkNext { get; init; } = [];

    /// <summary>Changes up to here were known to the other site when it deleted all keys.</summary>
    public long WalkSeen { get; init; }

    /// <summary>The counts of this site.</summary>
    public MirrorCounts Here { get; init; }

    /// <summary>The same of the other one.</summary>
    public MirrorCounts There { get; init; }

    /// <summary>The last key about which this site had to decide.</summary>
    public byte[] LastConflict { get; init; } = [];

    /// <summary>The name of all sites that are a plain Redis behind Webdis.</summary>
    public const string RedisSite = "redis";

    /// <summary>The other site is a plain Redis. <see cref="RedisStates"/> has what is known of its keys.</summary>
    public bool IsRedis => OtherSite == RedisSite;

    /// <summary>This site calls the other one.</summary>
    public bool IsCaller => Url.Length > 0;

    /// <summary>This site has gone back to an older state. So the other one has the newer keys.</summary>
    public bool IsOlder { get; init; }

    /// <summary>The time of writes whose time nobody knows. The keys of the site that calls are the newer ones, as a rule.</summary>
    public long OldMs => IsOlder ? 0 : IsCaller ? 2 : 1;

    /// <summary>Removes the login from the URL of each stored mirror, for a backup file.</summary>
    public static RecordRewrite BackupRewrite { get; } = new(s_start, IsPrefix: true, static text =>
    {
        var mirror = Parse(prefix: [], text);
        return (mirror with { Url = MirrorAddress.Parse(mirror.Url)?.ToString() ?? "" }).Text;
    });

    private byte[] Text => Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture,
        $"{Url}\n{(int)Direction}\n{(int)Winner}\n{Site}\n{OtherSite}\n{Pair}\n{Confirmed}\n{Settled}\n{ClearedAt}\n{ClearedSeen}\n{(int)Walk}\n{WalkSeen}\n"
        + $"{Convert.ToHexString(WalkNext)}\n{Here.Keys}\n{Here.Conflicts}\n{Here.SetAside}\n"
        + $"{There.Keys}\n{There.Conflicts}\n{There.SetAside}\n{Convert.ToHexString(LastConflict)}\n{(IsOlder ? 1 : 0)}"));

    public static Mirror? Find(KeyspaceView view, ReadOnlySpan<byte> prefix)
    {
        using var system = new SystemDatabase(view);
        return view.TryGetRecord([.. s_start, .. prefix], out var text) ? Parse(prefix.ToArray(), text) : null;
    }

    /// <summary>All mirrors, in the order of their prefixes.</summary>
    public static List<Mirror> All(KeyspaceView view)
    {
        var found = new List<Mirror>();
        using var system = new SystemDatabase(view);
        using var rows = view.Scan(new KeyRange { Start = s_start });
        while (rows.MoveNext() && rows.Key.StartsWith(s_start))
        {
            found.Add(Parse(rows.Key[s_start.Length..].ToArray(), rows.Value.Join()));
        }

        return found;
    }

    /// <summary>A message brings something that this site has not noted.</summary>
    /// <param name="words">Of the message.</param>
    public bool IsNews(KeyspaceView view, MirrorHeader header, int words)
    {
        var changes = new MirrorChanges(Prefix);
        if (changes.Offsets(view).Known != header.From)
        {
            // Another node has noted more meanwhile, or less.
            return false;
        }

        using var first = changes.Scan(view, after: 0);
        return words > 2 || header.To > header.From || OtherSite.Length == 0 || There != header.Counts
            || (header.IsWhole && first.MoveNext() && first.Offset <= header.Known);
    }

    /// <summary>Why the two sites cannot go on: one of them has gone back to an older state.</summary>
    /// <remarks>A machine that was restored has done so, or one that lost power before the log was synced.</remarks>
    public MirrorLoss LossIn(KeyspaceView view, MirrorHeader header)
    {
        var changes = new MirrorChanges(Prefix);
        var offsets = changes.Offsets(view);
        return header.Known > offsets.Last || header.KnownMark != changes.MarkOf(view, header.Known) || header.Confirmed > offsets.Known ? MirrorLoss.Here
            : header.Known < Confirmed ? MirrorLoss.There
            : MirrorLoss.None;
    }

    public void Save(WriteView view)
    {
        using var system = new SystemDatabase(view);
        view.SetString([.. s_start, .. Prefix], Text);
    }

    public void Remove(WriteView view)
    {
        new MirrorChanges(Prefix).Forget(view);
        new RedisStates(Prefix).Clear(view);
        using var system = new SystemDatabase(view);
        _ = view.Remove([.. s_start, .. Prefix]);
    }

    private static Mirror Parse(byte[] prefix, ReadOnlySpan<byte> text)
    {
        var fields = Encoding.UTF8.GetString(text).Split('\n');
        Invariant.Check(fields.Length == Fields, "a mirror is stored with all its fields");
        return new Mirror(prefix)
        {
            Url = fields[0],
            Direction = (MirrorDirection)Number(1),
            Winner = (MirrorWinner)Number(2),
            Site = fields[3],
            OtherSite = fields[4],
            Pair = fields[5],
            Confirmed = Number(6),
            Settled = Number(7),
            ClearedAt = Number(8),
            ClearedSeen = Number(9),
            Walk = (MirrorWalk)Number(10),
            WalkSeen = Number(11),
            WalkNext = Convert.FromHexString(fields[12]),
            Here = new MirrorCounts(Number(13), Number(14), Number(15)),
            There = new MirrorCounts(Number(16), Number(17), Number(18)),
            LastConflict = Convert.FromHexString(fields[19]),
            IsOlder = Number(20) != 0,
        };

        long Number(int field) => long.Parse(fields[field], CultureInfo.InvariantCulture);
    }
}

/// <summary>The site that does not know its last changes any more, or those of the other one.</summary>
internal enum MirrorLoss
{
    None,
    Here,
    There,
}

/// <summary>Counts of one site since the mirror began.</summary>
/// <param name="Keys">Changes that came from the other site.</param>
/// <param name="Conflicts">Keys that both had changed, and about which this site has decided.</param>
/// <param name="SetAside">Changes that cannot be stored here.</param>
internal readonly record struct MirrorCounts(long Keys, long Conflicts, long SetAside);
