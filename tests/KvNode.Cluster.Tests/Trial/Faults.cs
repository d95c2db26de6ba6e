using KvNode.Cluster.Tests.Harness;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>Draws the faults of the long trial, and gives each one to the <see cref="Nemesis"/> of a random shard.</summary>
internal sealed class Faults(ShardedCluster sharded, Random random)
{
    /// <summary>These end no process, so they do not hide a leak.</summary>
    private static readonly string[] Calm = ["isolate leader", "bridge", "cut some ways", "slow sync", "full disk", "step one clock", "step all clocks", "renew certificates"];

    /// <summary>A move of slots must outlast these. It may fail at a full disk, or at clocks that differ.</summary>
    private static readonly string[] OfMoves = ["kill leader", "kill all", "isolate leader", "restore volume", "slow names"];

    private static readonly string[] All =
    [
        .. Calm, "kill leader", "kill follower", "kill majority", "kill all", "flip a bit", "copy", "replace oldest",
        "snapshot volume", "restore volume", "flip in log", "flip in log and restart", "slow names", "disk at reserve",
    ];

    private readonly Dictionary<Harness.Cluster, Nemesis> _nemeses = [];
    private readonly Queue<string> _left = [];
    private int _decks;

    /// <summary><see cref="CauseNext"/> has caused each fault at least once.</summary>
    public bool HasCausedEach => _decks > 1 || (_decks == 1 && _left.Count == 0);

    public IEnumerable<EntryRange> EntriesOnFullDisks => _nemeses.Values.SelectMany(static nemesis => nemesis.EntriesOnFullDisks);

    /// <summary>Each fault comes once, in random order, before any comes again.</summary>
    public void CauseNext(HistoryLoad load)
    {
        if (_left.Count == 0)
        {
            _decks++;
            string[] deck = Nemesis.OnlyFaults.Length > 0 ? [.. Nemesis.OnlyFaults] : [.. All];
            random.Shuffle(deck);
            Array.ForEach(deck, _left.Enqueue);
        }

        Cause(_left.Dequeue(), load);
    }

    public void CauseCalm(HistoryLoad load) => Cause(Calm[random.Next(Calm.Length)], load);

    public void CauseDuringMove(HistoryLoad load)
    {
        // A snapshot gets old only under writes, and another shard may have no slots now.
        var fault = OfMoves[random.Next(OfMoves.Length)];
        Cause(fault, fault == "restore volume" ? 0 : random.Next(sharded.Shards.Count), load);
    }

    public void Cause(string fault, HistoryLoad load) => Cause(fault, random.Next(sharded.Shards.Count), load);

    /// <summary>A move of slots fails between shards whose times differ by a second.</summary>
    public void CorrectClocks()
    {
        foreach (var shard in sharded.Shards)
        {
            NemesisOf(shard).CorrectClocks();
        }
    }

    public override string ToString() => string.Join('\n', _nemeses.Values.Select(static (nemesis, shard) => $"shard {shard}: {nemesis.Summary()}"));

    private void Cause(string fault, int shard, HistoryLoad load)
    {
        var began = HistoryLoad.Now;
        NemesisOf(sharded[shard]).Do(fault, load);
        Console.WriteLine($"{fault} at shard {shard}: {(HistoryLoad.Now - began) / 1e6:f1} s");
    }

    private Nemesis NemesisOf(Harness.Cluster shard)
    {
        if (!_nemeses.TryGetValue(shard, out var nemesis))
        {
            _nemeses[shard] = nemesis = new Nemesis(shard, random);
        }

        return nemesis;
    }
}
