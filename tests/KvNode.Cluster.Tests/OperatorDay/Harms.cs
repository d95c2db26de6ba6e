using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

internal enum Place
{
    /// <summary>Into the very directory, whose inode stays.</summary>
    InPlace,

    NewDirectory,
    NewName,
}

/// <summary>What happens to volumes and addresses. Each step notes its effect in the machine's <see cref="Volume"/>.</summary>
internal sealed class Harms(Day day)
{
    private int _snapshots;

    /// <summary>The snapshots that a restore may use.</summary>
    public List<Snapshot> Snapshots { get; } = [];

    /// <summary>Of one moment. The running nodes are frozen meanwhile, which makes each copy atomic.</summary>
    public Snapshot[] TakeSnapshots(params Machine[] machines)
    {
        var tick = day.Ledger.Tick();
        var taken = Array.ConvertAll(machines, machine => new Snapshot(++_snapshots, machine, day.NewPath("snapshot"), machine.Volume with { RestoredTo = tick }));
        Array.ForEach(machines, static machine => machine.Process?.Freeze());
        foreach (var snapshot in taken)
        {
            day.Say($"snapshot {snapshot.Number} of the {(snapshot.Machine.IsStarted ? "running" : "stopped")} {snapshot.Machine}");
            Volumes.Copy(snapshot.Machine.Data, snapshot.Path);
        }

        Array.ForEach(machines, static machine => machine.Process?.Process.Signal(Posix.SignalContinue));
        Snapshots.AddRange(taken);
        return taken;
    }

    public void Restore(Snapshot snapshot, Place place)
    {
        var machine = snapshot.Machine;
        day.Say($"restore snapshot {snapshot.Number} of {machine}: {place}");
        Empty(machine, isInPlace: place == Place.InPlace);
        Volumes.Copy(snapshot.Path, machine.Data);
        machine.Volume = snapshot.Volume;
        if (place == Place.NewName)
        {
            Rename(machine);
        }
    }

    public void Lose(Machine machine)
    {
        day.Say($"{machine} gets an empty volume");
        Empty(machine, isInPlace: false);
        machine.Volume = new Volume { IsLost = true };
    }

    public void Rename(Machine machine)
    {
        day.Names.Withdraw(machine.Host);
        machine.Host = day.Names.NewHost(machine.Letter);
        machine.Volume = machine.Volume with { HasNewName = true };
        Readdress(machine);
    }

    /// <summary>Each machine gets the IP address of the next one, and the last one a new address. So a stale name may lead to another member.</summary>
    public void Readdress(params Machine[] machines)
    {
        for (var index = 0; index < machines.Length; index++)
        {
            var machine = machines[index];
            var staleMs = day.Random.Next(3) * 1000;
            machine.Address = index + 1 < machines.Length ? machines[index + 1].Address : day.Names.NewAddress();
            day.Names.Publish(machine.Host, machine.Address, staleMs);
            day.Say($"{machine} is {machine.Host} at {machine.Address}, which DNS tells in {staleMs} ms");
        }
    }

    /// <summary>Flips a bit of a write's entry in the log. The node may run.</summary>
    public void FlipInLog(Machine machine, int write)
    {
        var key = Encoding.ASCII.GetBytes(Ledger.KeyOf(write));
        var places = Directory.GetFiles(Path.Combine(machine.Data, "wal"), "*.wal").Select(path => (Path: path, At: Read(path).AsSpan().IndexOf(key)));
        var (path, at) = places.FirstOrDefault(static place => place.At >= 0);
        Day.Require(path is not null, $"the log of {machine} lacks {Ledger.KeyOf(write)}");
        Flip(machine, path, at, day.Random.Next(8));
    }

    /// <summary>Flips a bit in a file, or in any file of a folder. Most of a large file is unused, so it takes a byte that is not zero.</summary>
    /// <param name="name">Of the data directory's entries; null: any of them, and the log and the store more often.</param>
    public void FlipInFile(Machine machine, string? name = null)
    {
        var random = new Random(day.Random.Next());
        var files = Directory.GetFiles(machine.Data, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Where(static path => File.ReadAllBytes(path).AsSpan().ContainsAnyExcept((byte)0))
            .ToLookup(path => Path.GetRelativePath(machine.Data, path).Split('/')[0], StringComparer.Ordinal);
        string[] names = [.. files.Select(static group => group.Key), "wal", "wal", "lmdb", "lmdb"];
        var entry = name ?? random.GetItems(names, 1)[0];
        Day.Require(files.Contains(entry), $"{machine} has no '{entry}'");
        var path = random.GetItems(files[entry].ToArray(), 1)[0];
        var bytes = File.ReadAllBytes(path);
        int[] used = [.. Enumerable.Range(0, bytes.Length).Where(at => bytes[at] != 0)];
        Flip(machine, path, random.GetItems(used, 1)[0], random.Next(8));
        machine.Volume = machine.Volume with
        {
            IsDamaged = true,
            HasDamagedData = entry is "wal" or "lmdb",
            MayNeedCommand = name is null,
            Knows = entry == "held" ? [] : machine.Volume.Knows,
        };
    }

    /// <summary>.NET would take a lock on the file, and a running node has its own.</summary>
    private static byte[] Read(string path) => Tool.RunOk("cat", [path]).Output;

    private void Flip(Machine machine, string path, int at, int bit)
    {
        day.Say($"flip bit {bit} of byte {at} in {Path.GetRelativePath(machine.Data, path)} of {machine}");
        _ = Tool.RunOk("dd", [$"of={path}", "bs=1", $"seek={at}", "conv=notrunc"], [(byte)(Read(path)[at] ^ (1 << bit))]);
    }

    private void Empty(Machine machine, bool isInPlace)
    {
        Volumes.Empty(machine.Data);
        if (!isInPlace)
        {
            machine.Data = day.NewPath($"{machine}");
        }
    }
}
