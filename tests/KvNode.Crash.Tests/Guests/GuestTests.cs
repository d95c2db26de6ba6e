using System.Globalization;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A node in another program leaves that program as it was.</summary>
public sealed class GuestTests
{
    [Fact]
    public Task AHundredStartsAndStopsLeaveNothing() => OwnProcess.RunAsync(static async () =>
    {
        await File.WriteAllTextAsync(OwnProcess.PathOf("no-socket"), "", TestContext.Current.CancellationToken);
        _ = await LiveAsync(round: 0);
        var before = Leftovers.List();
        var mallocBytes = Leftovers.MallocBytes();
        List<WeakReference> scopes = [];
        for (var round = 1; round <= 100; round++)
        {
            scopes.Add(await LiveAsync(round));
            Leftovers.ExpectOnly(before);
        }

        // One LMDB environment takes 3 MiB. The runtime's own use varies by a few.
        Assert.InRange(Leftovers.MallocBytes(), 0, mallocBytes + (16 << 20));
        GC.Collect();

        // The scratch space of a thread of the pool, or a timer that has not run out, may still refer to a node.
        Assert.InRange(scopes.Count(static scope => scope.IsAlive), 0, scopes.Count / 2);
    });

    [Fact]
    public Task NodesShareNoCounterAndNoBound() => OwnProcess.RunAsync(static async () =>
    {
        var http = Ports.Free();
        await using var small = await Guest.StartAsync("small", 0, "--memory", "256mb", "--http", $"127.0.0.1:{http}");
        await using var large = await Guest.StartAsync("large", 0, "--memory", "2gb");
        using var web = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        Assert.Equal("+OK", small.Ask("SET", "key", "1"));
        _ = await web.GetStringAsync(new Uri($"http://127.0.0.1:{http}/GET/key"), TestContext.Current.CancellationToken);
        Assert.DoesNotMatch("cmdstat_[gs]et", large.Ask("INFO", "commandstats"));
        Assert.Equal("+OK", large.Ask("CONFIG", "RESETSTAT"));
        Assert.Contains("cmdstat_set:calls=1,", small.Ask("INFO", "commandstats"), StringComparison.Ordinal);
        Assert.Contains("cmdstat_get:calls=1,", small.Ask("INFO", "commandstats"), StringComparison.Ordinal);
        Assert.Equal((3, 0, 0), (small.Scope.Halvings, large.Scope.Halvings, NodeScope.Current.Halvings));
    });

    [Fact]
    public Task TheHostKeepsItsSettingsAndOthersReadNoFile() => OwnProcess.RunAsync(static async () =>
    {
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NegativeSign = "minus";
        CultureInfo.DefaultThreadCurrentCulture = culture;
        var before = SettingsOfProcess();

        // The host holds more than the node's whole limit. Any collection would end the region.
        var held = new byte[300 << 20];
        Array.Fill(held, (byte)1);
        Assert.True(GC.TryStartNoGCRegion(240 << 20));
        await using (var guest = await Guest.StartAsync("parent/data", 0, "--memory", "256mb", "--maxmemory", "1gb"))
        {
            var value = new string('x', 3 << 20);
            for (var i = 0; i < 6; i++)
            {
                Assert.Equal("+OK", guest.Ask("SET", "long", value));
            }

            Assert.Equal("+OK", guest.Ask("MEMORY", "PURGE"));
            Assert.Equal("+OK", guest.Ask("SAVE"));
            Assert.DoesNotContain("minus", guest.Ask("INFO", "everything") + guest.Ask("CLIENT", "INFO"), StringComparison.Ordinal);
            Assert.Same(CultureInfo.InvariantCulture, await guest.RunAsync(static () => CultureInfo.CurrentCulture));
            Assert.DoesNotContain("data.mdb", Tool.RunOk("ls", ["-l", "/proc/self/fd"]).Text, StringComparison.Ordinal);
        }

        GC.EndNoGCRegion();
        GC.KeepAlive(held);
        Assert.Equal(before, SettingsOfProcess());
        Assert.Equal("", Tool.RunOk("find", [OwnProcess.PathOf("parent"), "-perm", "/o=rwx", "!", "-type", "l"]).Text);
    });

    private static string SettingsOfProcess()
    {
        // A child inherits the umask, the limits and the variables. Its start also sets .NET's own signal handlers.
        var inherited = Tool.RunOk("sh", ["-c", "umask; ulimit -a; env | sort | cksum"]).Text;
        ThreadPool.GetMinThreads(out var workers, out _);
        var signals = File.ReadLines("/proc/self/status").Where(static line => line.Split(':')[0] is "SigCgt" or "SigIgn");
        return $"{inherited} {workers} {CultureInfo.CurrentCulture.NumberFormat.NegativeSign} {string.Concat(signals)}";
    }

    private static async Task<WeakReference> LiveAsync(int round)
    {
        string[] flags = ["--threads", $"{1 + (round % 2)}", "--log-dir", OwnProcess.PathOf("log"), "--http", "127.0.0.1:0"];
        if (round % 5 == 0)
        {
            // This start fails in its last step.
            _ = await Assert.ThrowsAnyAsync<IOException>(() => Guest.StartAsync("data", 0, [.. flags, "--unix-socket", OwnProcess.PathOf("no-socket")]));
        }

        var guest = await Guest.StartAsync("data", 0, flags);
        using var blocked = guest.Connect();
        blocked.Send("BLPOP", "list", "1000");
        blocked.Flush();
        Assert.Equal($":{round + 1}", guest.Ask("INCR", "starts"));
        Assert.Equal(":1", guest.Ask("EVAL_RO", "for i = 1, 100000 do end return coroutine.wrap(function() return 1 end)()", "0"));

        // This one has locked its log directory when it fails.
        _ = await Assert.ThrowsAnyAsync<IOException>(() => Guest.StartAsync("data", 0, "--log-dir", OwnProcess.PathOf("other-log")));
        await guest.DisposeAsync();
        return new WeakReference(guest.Scope);
    }
}
