using KvNode.Rehearsal.Harness;

namespace KvNode.Rehearsal;

/// <summary>Shards with certificates, a password and one bucket. The key <c>foo</c> has slot 12182.</summary>
public sealed class ShardTests : IDisposable
{
    private readonly Stage _stage = new();

    public void Dispose() => _stage.Dispose();

    [Fact]
    public void TheyMeetGetAReplicaMoveAKeyAndAreRestoredTogether()
    {
        _ = new Bucket(_stage);
        Machine[] machines = [_stage.AddMachine(), _stage.AddMachine(), _stage.AddMachine()];
        foreach (var machine in machines)
        {
            machine.Settings["KVNODE_CLUSTER_MODE"] = "true";
            machine.Settings["KVNODE_BACKUP_TO"] = Bucket.Location;
            machine.Spawn();
        }

        var (source, target, replica) = (machines[0], machines[1], machines[2]);
        _stage.Until("all lead", () => Array.TrueForAll(machines, static machine => machine.Info("raft", "raft_leader") is { Length: > 0 }));
        _stage.Until("the source has a key", () => source.Ask("SET", "foo", "moved") == "+OK");
        _stage.Until("all have met", () => Array.TrueForAll(machines[1..], machine => machine.Ask("CLUSTER", "MEET", "localhost", source.ProxyPort) == "+OK"));

        // The connection outlives the node's new start, with its TLS and its login.
        var id = target.Ask("CLUSTER", "MYID").Trim('"');
        using (var client = replica.Connect(isFar: true))
        {
            Assert.Equal(("+OK", "+PONG"), (client.Text("CLUSTER", "REPLICATE", id), client.Text("PING")));
        }

        _stage.Until("the replica votes", () => target.Ask("INFO", "raft").Split("voter=1").Length == 3);
        Assert.Equal("+OK", source.Ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "10000", "16383", "NODE", id));
        _stage.Until("the job has ended", () => source.Info("moves", "move_jobs") == "0" && target.Ask("DBSIZE") == ":1");
        Assert.Contains("10000-16383", _stage.Run("kvnode", "shards", source.Url), StringComparison.Ordinal);

        // Without a time, the restore takes the last moment that both shards have.
        Assert.Equal("+OK", source.Ask("SET", "bar", "later"));
        AwaitArchive();
        var putBack = _stage.Run("kvnode", "restore", Bucket.Location, "--only", "foo", "--rename", "foo={foo}old", "--into", source.Url, "--data", _stage.Shared);
        Assert.Contains("1 key was put back", putBack, StringComparison.Ordinal);
        Assert.Equal("\"moved\"", target.Ask("GET", "{foo}old"));

        // Under its own name, a key gets the TTL that a client has sent since, and the tool reads on in the bucket.
        var before = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        _stage.Until("that time is over", () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > before + 1);
        Assert.Equal((":1", ":0"), (target.Ask("PDEL", "{foo}*"), target.Ask("EXPIRE", "{foo}old", "9000")));
        AwaitArchive();
        putBack = _stage.Run("kvnode", "restore", Bucket.Location, "--only", "{foo}", "--to-time", $"{before}", "--into", source.Url, "--data", _stage.Shared);
        Assert.Contains("looking for deletions", putBack, StringComparison.Ordinal);
        Assert.Equal(":1", target.Ask("PERSIST", "{foo}old"));
        Array.ForEach(machines, static machine => machine.Stop());
        var report = _stage.Run("kvnode", "restore", Bucket.Location, "--all-shards", "--data", Path.Combine(_stage.Shared, "restored"));
        _stage.Note(report);
        Assert.Equal(2, Directory.GetDirectories(Path.Combine(_stage.Shared, "restored")).Length);

        void AwaitArchive()
        {
            var indices = Array.ConvertAll(machines, static machine => long.Parse(machine.Info("raft", "raft_applied_index")!));
            _stage.Until("the archive has all entries", () => machines.Index().All(one =>
                long.Parse(one.Item.Info("persistence", "archive_index") ?? "0") >= indices[one.Index] && one.Item.Info("persistence", "archive_last_backup_time") != "0"));
        }
    }
}
