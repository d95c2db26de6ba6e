using KvNode.Rehearsal.Harness;

namespace KvNode.Rehearsal;

/// <summary>Three machines with the same <c>KVNODE_JOIN</c>, certificates and a bucket.</summary>
public sealed class ListTests : IDisposable
{
    private readonly Stage _stage = new();

    public void Dispose() => _stage.Dispose();

    [Fact]
    public void TheyFormAClusterReplaceADiskAndWaitWhenAllAreLost()
    {
        _ = new Bucket(_stage);
        Machine[] machines = [_stage.AddMachine(), _stage.AddMachine(), _stage.AddMachine()];
        foreach (var machine in machines)
        {
            machine.Settings["KVNODE_JOIN"] = string.Join(',', machines.Select(static one => one.Address));
            machine.Settings["KVNODE_BACKUP_TO"] = Bucket.Location;
            machine.Spawn();
        }

        var first = machines[0];
        _stage.Until("the cluster takes a write", () => first.Info("raft", "raft_leader") is { Length: > 0 } && first.Ask("SET", "key", "value") == "+OK");
        StopAndEmpty(first);
        _ = first.Start();
        _stage.Until("the empty node has the key", () => first.Ask("GET", "key") == "\"value\"");
        _stage.Until("it votes", () => first.Ask("INFO", "raft").Split("voter=1").Length == 4);
        Assert.Equal(("+OK", "+OK"), (first.Ask("HOTKEYS", "START", "METRICS", "2", "CPU", "NET", "DURATION", "600"), machines[1].Ask("SET", "hot-key", "1")));
        Assert.Contains("hot-key", machines[2].Ask("HOTKEYS", "GET"), StringComparison.Ordinal);
        Assert.Equal(":1", machines[1].Ask("EVAL", "for i = 1, 3e7 do end return 1", "0"));
        _stage.Until("another member has the slow script", () => first.Ask("SLOWLOG", "GET", "128").Contains("(write of user default at node ", StringComparison.Ordinal));
        Assert.StartsWith("connections=", first.Info("users", "user_default"), StringComparison.Ordinal);
        _stage.Until("there is a full backup", () => first.Info("persistence", "archive_last_backup_time") is not (null or "0"));

        Array.ForEach(machines, StopAndEmpty);
        Array.ForEach(machines, static machine => machine.Spawn());
        _stage.Until("all wait for the operator", () => Array.TrueForAll(machines, static machine => machine.Log.Contains("has the history", StringComparison.Ordinal)));
    }

    private static void StopAndEmpty(Machine machine)
    {
        machine.Stop();
        _ = machine.Run("find", Machine.Data, "-mindepth", "1", "-delete");
    }
}
