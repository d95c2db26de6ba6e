// Runs Orleans, Hangfire and OpenTelemetry on three embedded nodes, and kills the leader's process. tests/library.sh makes its project outside the checkout.
// Its argument is a new directory. It starts itself three times, with the flags of a Service.
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

if (args.Length > 1)
{
    await Service.RunAsync(args);
    return;
}

using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
var ports = FreePorts(9);
var members = string.Join(',', ports[..3].Select(port => $"127.0.0.1:{port}"));
int[] all = [0, 1, 2];
var processes = all.Select(Start).ToArray();
try
{
    foreach (var instance in all)
    {
        await UntilAsync(instance, "health/kvnode", "Healthy");
        await UntilAsync(instance, "health/StackExchange.Redis_aspire", "Healthy");
    }

    // At least one grain must live in the process that dies.
    var leader = await FindLeaderAsync(all);
    var grains = 0;
    for (var isInLeader = false; grains < 12 || !isInLeader; grains++)
    {
        await UntilAsync(grains % 3, $"add/{grains}/before", "1");
        isInLeader |= await UntilAsync(grains % 3, $"silo/{grains}") == $"{ports[3 + leader]}";
    }

    for (var job = 0; job < 20; job++)
    {
        await UntilAsync(leader, $"{(job % 2 == 0 ? "enqueue" : "schedule")}/before-{job}");
    }

    processes[leader].Kill();
    await processes[leader].WaitForExitAsync();
    int[] living = [.. all.Where(instance => instance != leader)];
    for (var job = 0; job < 20; job++)
    {
        await UntilAsync(living[job % 2], $"enqueue/after-{job}");
    }

    for (var grain = 0; grain < grains; grain++)
    {
        await UntilAsync(living[grain % 2], $"add/{grain}/after", "2");
    }

    Console.WriteLine("orleans: each grain has kept its state");
    Console.WriteLine($"hangfire: {await UntilAsync(living[0], "done", "40")} jobs");
    Console.WriteLine($"cluster: {await UntilAsync(living[0], "health/cluster", "Healthy")}");
    Console.WriteLine($"aspire: {await UntilAsync(living[0], "health/StackExchange.Redis_aspire", "Unhealthy")}");
    var next = await FindLeaderAsync(living, "metric/kvnode_raft_is_leader", "1");
    var hasCounted = double.Parse(await UntilAsync(next, "metric/kvnode_commands_processed_total")) > 0;
    Console.WriteLine($"opentelemetry: tolerance {await UntilAsync(next, "metric/kvnode_raft_failure_tolerance", "0")}, commands {hasCounted}");

    processes[next].Kill();
    Console.WriteLine($"without a quorum: {await UntilAsync(living.Single(instance => instance != next), "health/cluster", "Unhealthy")}");
}
finally
{
    foreach (var process in processes)
    {
        process.Kill();
        await process.WaitForExitAsync();
    }
}

static int[] FreePorts(int count)
{
    // They lie below the ports that the system gives to outgoing connections, and above those of the other tests.
    var free = Enumerable.Range(32000, 768).Shuffle().Where(port =>
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    });
    return [.. free.Take(count)];
}

Process Start(int instance)
{
    var process = Process.Start(new ProcessStartInfo(Environment.ProcessPath!,
    [
        $"--urls=http://127.0.0.1:{ports[6 + instance]}", $"--SiloPort={ports[3 + instance]}", "--Logging:LogLevel:Default=Warning", "--Logging:LogLevel:KvNode=Information",
        $"--KvNode:Address=127.0.0.1:{ports[instance]}", $"--KvNode:Join={members}", $"--KvNode:DataDirectory={Path.Combine(args[0], $"{instance}")}",
        "--KvNode:Memory=256mb", "--KvNode:Flags:leader-wait=60000", $"--ConnectionStrings:kvnode={members}", $"--ConnectionStrings:aspire={members}",
    ])
    { RedirectStandardOutput = true })!;
    process.OutputDataReceived += (_, line) => Console.Error.WriteLine($"{instance}: {line.Data}");
    process.BeginOutputReadLine();
    return process;
}

async Task<int> FindLeaderAsync(int[] instances, string path = "role", string sign = "Leader")
{
    for (var clock = Stopwatch.StartNew(); clock.Elapsed < TimeSpan.FromMinutes(5); await Task.Delay(200))
    {
        foreach (var instance in instances)
        {
            if (await UntilAsync(instance, path) == sign)
            {
                return instance;
            }
        }
    }

    throw new TimeoutException($"no instance answers {path} with {sign}");
}

// It repeats a request until that succeeds, and has the expected answer if there is one.
async Task<string> UntilAsync(int instance, string path, string? expected = null)
{
    var last = "";
    for (var clock = Stopwatch.StartNew(); clock.Elapsed < TimeSpan.FromMinutes(5) && !processes[instance].HasExited; await Task.Delay(200))
    {
        try
        {
            last = await http.GetStringAsync($"http://127.0.0.1:{ports[6 + instance]}/{path}");
            if (last == (expected ?? last))
            {
                return last;
            }
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
        {
            last = e.Message;
        }
    }

    throw new TimeoutException($"instance {instance} answers {path} with '{last}' instead of '{expected}'");
}
