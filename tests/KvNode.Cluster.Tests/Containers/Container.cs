using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>A command as a container engine runs it: without rights, on a read-only root of its own, with only the given variables and mounts.</summary>
/// <remarks>The root has this machine's /usr in place of the image's. No control group limits the process.</remarks>
internal sealed record Container(Sandbox Sandbox, string HostName, string Program)
{
    private const string Script = """
        root=$1 name=$2 user=$3; shift 3
        hostname "$name"
        mount -t tmpfs -o mode=755 tmpfs "$root" && cd "$root"
        bind() { mkdir -p "./$2" && mount --rbind "$1" "./$2"; }
        for folder in usr proc dev bin sbin lib lib64; do
            if [ -L /$folder ]; then cp -P /$folder .; elif [ -d /$folder ]; then bind /$folder $folder; fi
        done
        mkdir etc tmp && ln -s /run/dns/hosts etc/hosts && echo 'hosts: files' >etc/nsswitch.conf
        while [ "$1" != -- ]; do bind "$1" "$2"; shift 2; done; shift
        mount -o remount,bind,ro "$root"
        exec chroot --userspec="$user:$user" --groups="$user" . setpriv --no-new-privs env -i -C /data "$@"
        """;

    public static string Deploy { get; } = Path.Combine(Repository.Root, "deploy");

    /// <summary>The variables that the Dockerfile sets.</summary>
    public static IEnumerable<KeyValuePair<string, string>> ImageVariables =>
        Instruction("ENV").Split(' ').Select(static pair => pair.Split('=')).Select(static pair => KeyValuePair.Create(pair[0], pair[1]));

    public static string[] EntryPoint { get; } = ["/opt/image/docker-entrypoint.sh"];

    public static string[] HealthCheck => [Instruction("HEALTHCHECK").Split('"')[1].Replace("/usr/lib/kvnode/", "/opt/image/", StringComparison.Ordinal)];

    public string User { get; init; } = Instruction("USER");

    public Dictionary<string, string> Variables { get; } = new(ImageVariables, StringComparer.Ordinal);

    /// <summary>Directories of this machine, by their paths in the container.</summary>
    public Dictionary<string, string> Mounts { get; } = new(StringComparer.Ordinal);

    /// <summary>Makes a directory that the image's user may write to, with the folder that a new ext4 has.</summary>
    public static string MakeVolume(string path)
    {
        if (!Directory.Exists(path))
        {
            _ = Tool.RunOk("install", ["-d", "-m", "2775", "-g", Instruction("USER"), path, Path.Combine(path, "lost+found")]);
        }

        return path;
    }

    public ChildProcess Start(IEnumerable<string> command)
    {
        var dotnet = Environment.GetEnvironmentVariable("DOTNET_ROOT");
        string[] words =
        [
            .. Sandbox.Launcher, "unshare", "--mount", "--uts", "sh", "-ec", Script, "container", Sandbox.EmptyDirectory, HostName, User,
            Sandbox.DnsDirectory, "/run/dns", Deploy, "/opt/image", Path.GetDirectoryName(Program)!, "/opt/program",
            .. dotnet is null ? (string[])[] : [dotnet, "/opt/dotnet"],
            .. Mounts.ContainsKey("/data") ? (string[])[] : [Sandbox.EmptyDirectory + "-data", "/data"],
            .. Mounts.SelectMany(static mount => (string[])[mount.Value, mount.Key]),
            "--", "PATH=/opt/program:/usr/bin:/bin", "DOTNET_ROOT=/opt/dotnet", "AWS_EC2_METADATA_DISABLED=true",
            .. Variables.Select(static variable => $"{variable.Key}={variable.Value}"), .. command,
        ];
        return new ChildProcess(new ChildStart { Program = words[0], Arguments = words[1..], IsNode = true });
    }

    /// <summary>Runs a further command in the container, to its end.</summary>
    public (int ExitCode, string Text) Run(params string[] command)
    {
        using var process = Start(command);
        return (process.WaitForExit(Patience.Limit), process.OutputText + process.ErrorText);
    }

    private static string Instruction(string name) =>
        File.ReadLines(Path.Combine(Deploy, "Dockerfile")).Last(line => line.StartsWith(name + " ", StringComparison.Ordinal))[(name.Length + 1)..];
}
