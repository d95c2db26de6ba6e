using System.Net.Sockets;
using System.Security.Authentication;
using KvNode.Testing;

namespace KvNode.Rehearsal.Harness;

/// <summary>A machine with the package: the unit's own command, with a certificate and a password. Others reach it by name, through a proxy.</summary>
internal sealed class Machine : IDisposable
{
    /// <summary>The data directory as the service sees it.</summary>
    public const string Data = "/var/lib/kvnode";

    private readonly Stage _stage;
    private readonly string _directory;
    private readonly SlowProxy _proxy = new(targetPort: 1);
    private ChildProcess? _process;
    private string _earlierLog = "";

    public Machine(Stage stage, string directory)
    {
        (_stage, _directory) = (stage, directory);
        Settings["KVNODE_ADVERTISE"] = Address;
        Settings["KVNODE_THREADS"] = "3";
        Settings["KVNODE_REQUIREPASS"] = Stage.Password;
        Settings["KVNODE_TLS_CERT"] = stage.Certificates.Certificate;
        Settings["KVNODE_TLS_KEY"] = stage.Certificates.Key;
        Settings["KVNODE_TLS_CA"] = stage.Certificates.Authority;
    }

    /// <summary>The lines that the operator adds to /etc/default/kvnode, from the next start on.</summary>
    public Dictionary<string, string> Settings { get; } = new(StringComparer.Ordinal);

    /// <summary>The lines that the operator adds to the unit, from the next start on.</summary>
    public List<string> Edits { get; } = [];

    public int ProxyPort => _proxy.Port;

    public string Address => $"localhost:{ProxyPort}";

    /// <summary>The address for a tool.</summary>
    public string Url => $"rediss://default:{Stage.Password}@{Address}";

    public bool IsRunning => _process is { HasExited: false };

    public ChildProcess Process => _process ?? throw new InvalidOperationException($"{this} is stopped");

    /// <summary>Null unless the node has ended by itself.</summary>
    public string? Death => _process is { HasExited: true } ? $"{this} has ended with exit code {_process.WaitForExit(Stage.Patience)}" : null;

    /// <summary>Of all its starts.</summary>
    public string Log => _earlierLog + _process?.ErrorText;

    /// <summary>A path as the test sees it: <c>data</c> is /var/lib/kvnode, and <c>run</c> is /run/kvnode.</summary>
    public string PathOf(string name) => Path.Combine(_directory, name);

    /// <summary>Starts the service, and waits until the node answers reads.</summary>
    public Machine Start()
    {
        Spawn();
        _stage.Until($"{this} serves", () =>
        {
            // Another process may have taken the port.
            if (Process.HasExited && Process.WaitForExit(Stage.Patience) == ExitCodes.InUse)
            {
                _ = WaitForExit();
                Spawn();
            }

            return TryAsk("EXISTS", "key") is { IsError: false };
        });
        return this;
    }

    public void Spawn()
    {
        _proxy.TargetPort = Ports.Free();
        Settings["KVNODE_ADDR"] = $"127.0.0.1:{_proxy.TargetPort}";
        File.WriteAllLines(PathOf("settings"), _stage.Variables.Concat(Settings).Select(static pair => $"{pair.Key}={pair.Value}"));
        File.WriteAllLines(PathOf("edit.conf"), ["[Service]", $"EnvironmentFile={PathOf("settings")}", .. Edits]);
        _process = _stage.Confine("--state", _directory, "--edit", PathOf("edit.conf"));
    }

    /// <summary>As <c>systemctl stop</c>. The exit code must be 0.</summary>
    public void Stop()
    {
        Process.Signal(Posix.SignalTerminate);
        var code = WaitForExit();
        Assert.True(code == 0, $"{this} stops with exit code {code}");
    }

    /// <summary>For an end that the test expects.</summary>
    public int WaitForExit()
    {
        var code = Process.WaitForExit(Stage.Patience);
        _earlierLog = Log;
        Process.Dispose();
        _process = null;
        return code;
    }

    /// <summary>As a reboot: the next start finds none of its files in the page cache.</summary>
    public void DropPageCache() => _ = Tool.RunOk(
        "find", [PathOf("data"), "-type", "f", "-exec", "sync", "{}", ";", "-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"]);

    /// <summary>Runs a command on this machine, where it sees <see cref="Data"/>.</summary>
    public string Run(params string[] command) => _stage.Run(["--state", _directory, .. command]);

    /// <summary>A client that has logged in.</summary>
    /// <param name="isFar">Through the proxy.</param>
    public RespClient Connect(bool isFar = false)
    {
        var client = new RespClient(isFar ? _proxy.Port : _proxy.TargetPort, Stage.Patience);
        try
        {
            client.UseTls(_stage.Certificates.ForClient());
            return client.Call("AUTH", Stage.Password) is { IsError: true } reply ? throw new IOException($"AUTH answers {reply}") : client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>One command on a connection of its own, and the reply's one-line print.</summary>
    public string Ask(params ReadOnlySpan<RespArgument> words)
    {
        using var client = Connect();
        return client.Text(words);
    }

    /// <summary>A field of INFO. Null if it is missing, or the node does not answer.</summary>
    public string? Info(string section, string field) => TryAsk("INFO", section)?.Text.Split("\r\n")
        .FirstOrDefault(line => line.StartsWith($"{field}:", StringComparison.Ordinal))?[(field.Length + 1)..];

    /// <summary>Whether an exception means that a node is not there, or not ready.</summary>
    public static bool IsAbsence(Exception failure) => failure is IOException or SocketException or AuthenticationException;

    public override string ToString() => Path.GetFileName(_directory);

    public void Dispose()
    {
        Console.WriteLine($"--- the log of {this} ends with:\n{string.Join('\n', Log.Split('\n').TakeLast(40))}");
        _process?.Dispose();
        _proxy.Dispose();
    }

    private RespValue? TryAsk(params ReadOnlySpan<RespArgument> words)
    {
        try
        {
            using var client = Connect();
            return client.Call(words);
        }
        catch (Exception failure) when (IsAbsence(failure))
        {
            return null;
        }
    }
}
