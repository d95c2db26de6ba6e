using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The limit comes from files that look like the kernel's, and the defaults follow from it.</summary>
public sealed class MemoryLimitTests
{
    private const long MiB = 1 << 20;
    private const string V2 = "30 25 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
    private const string V1 = "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n41 36 0:37 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu";
    private const string V1OfContainer = @"40 36 0:36 /docker/a\134x2db /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,memory";
    private const string NoLimit = "9223372036854771712";

    [Theory]
    [InlineData(V2, "0::/", 512, "memory.max=536870912")]
    [InlineData(V2, "0::/a/b", 512, "a/memory.max=536870912", "a/b/memory.max=max", "c/memory.max=1048576")]
    [InlineData(V2, "0::/a/b", 256, "a/memory.max=536870912", "a/b/memory.max=268435456")]
    [InlineData(V2, "0::/a:b", 256, "a:b/memory.max=536870912", "a:b/memory.high=268435456")]
    [InlineData(V2, "0::/../other", 512, "memory.max=536870912")]
    [InlineData(V1, "1:cpu:/c\n4:memory:/a/b", 512, "memory/a/memory.limit_in_bytes=536870912", "memory/a/b/memory.limit_in_bytes=" + NoLimit)]
    [InlineData(V1 + "\n" + V2, "4:memory:/a\n0::/", 512, "memory/a/memory.limit_in_bytes=536870912")]
    [InlineData(V1OfContainer, @"4:memory:/docker/a\x2db/c", 256, "memory/memory.limit_in_bytes=536870912", "memory/c/memory.limit_in_bytes=268435456")]
    [InlineData(V1OfContainer, @"4:memory:/docker/a\x2db", 512, "memory/memory.limit_in_bytes=" + NoLimit, "memory/memory.stat=rss 5\nhierarchical_memory_limit 536870912")]
    public void TheLeastLimitOfTheGroupAndItsParentsCounts(string mounts, string groups, long mebibytes, params string[] files) =>
        Assert.Equal(new MemoryLimit(mebibytes * MiB, "cgroup"), Read(mounts, groups, files));

    [Theory]
    [InlineData(V2, "0::/a", "a/memory.max=max")]
    [InlineData(V2, "0::/a", "a/memory.max=8589934592")]
    [InlineData(V2, "0::/a", "a/memory.max=")]
    [InlineData(V1, "4:memory:/", "memory/memory.limit_in_bytes=" + NoLimit)]
    [InlineData("nonsense", "nonsense", "memory.max=1048576")]
    public void WithoutALowerLimitTheMachinesMemoryCounts(string mounts, string groups, string file) =>
        Assert.Equal(new MemoryLimit(4096 * MiB, "machine"), Read(mounts, groups, [file]));

    [Theory]
    [InlineData(V2, "0::/a", 4096, 2048)]
    [InlineData(V2, "0::/a", 1000, 900)]
    [InlineData(V2, "0::/a/b", 4096, 256, "a/memory.max=536870912", "a/memory.stat=anon 268435456\nfile 9")]
    [InlineData(V1, "4:memory:/a", 4096, 256, "memory/a/memory.limit_in_bytes=536870912", "memory/a/memory.stat=rss 5\ntotal_rss 268435456")]
    public void MemoryThatAnyProcessHoldsIsNotAvailable(string mounts, string groups, long limitMiB, long availableMiB, params string[] files) =>
        Assert.Equal(availableMiB * MiB, Read(mounts, groups, files, root => new MemoryLimit(limitMiB * MiB, "flag").ReadAvailable(root)));

    [Fact]
    public void WithoutProcTheRuntimeKnowsTheMemory()
    {
        using var root = new TempDirectory("cgroup");
        Assert.Equal(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, MemoryLimit.Read(root.Path).Bytes);
    }

    [Theory]
    [InlineData("64gb", 128, 992)]
    [InlineData("1536mb", 128, 992)]
    [InlineData("1535mb", 64, 544)]
    [InlineData("768mb", 64, 544)]
    [InlineData("512mb", 32, 320)]
    [InlineData("384mb", 32, 320)]
    [InlineData("256mb", 16, 208)]
    [InlineData("160mb", 8, 152)]
    public void DefaultsFollowFromTheLimit(string memory, int writeBuffer, int bound)
    {
        var options = Options("--memory", memory);
        Assert.Equal((writeBuffer * MiB, bound * MiB), (options.WriteBufferBytes, options.MemoryBoundBytes));
        Assert.Empty(options.Warnings);
    }

    [Fact]
    public void EveryLimitFromTheLeastOnHasRoomForItsDefaults()
    {
        for (var bytes = Limits.MemoryBytesMin; bytes < 4096 * MiB; bytes += MiB)
        {
            var plan = new MemoryPlan(new MemoryLimit(bytes, "cgroup"));
            Assert.Empty(plan.Warnings(plan.WriteBufferBytes));
        }
    }

    [Fact]
    public void AFlagWinsAndGetsAWarningIfItDoesNotFit()
    {
        Assert.Empty(Options("--memory", "512mb", "--write-buffer", "64mb").Warnings);
        var options = Options("--memory", "512mb", "--write-buffer", "128mb");
        Assert.Equal(128 * MiB, options.WriteBufferBytes);
        Assert.Equal(
            "The node may need 704 MiB of memory, but its limit is 512 MiB (flag). Lower --write-buffer, or give it more memory",
            Assert.Single(options.Warnings));
    }

    [Theory]
    [InlineData("512")]
    [InlineData("159mb")]
    [InlineData("much")]
    public void AWrongLimitIsRefused(string memory) =>
        Assert.Contains($"'{memory}' is not a size of 160mb or more", Assert.IsType<Invocation.Refuse>(Parse("--memory", memory)).Reason, StringComparison.Ordinal);

    [Theory]
    [InlineData(1024, "--memory", "64gb")]
    [InlineData(256, "--memory", "4gb")]
    [InlineData(128, "--memory", "1536mb")]
    [InlineData(64, "--memory", "1535mb")]
    [InlineData(128, "--memory", "64gb", "--write-buffer", "128mb")]
    public void OnlyTheDefaultBufferOfALargeMemoryMayGrow(int mebibytes, params string[] arguments) =>
        Assert.Equal(mebibytes * MiB, Options(arguments).WriteBufferBytesMax);

    [Fact]
    public void AShareIsThatPartOfTheSystemsLimit()
    {
        Assert.Equal(new MemoryLimit(MemoryLimit.Read().Bytes * 3 / 4, MemoryLimit.OfFlag), Options("--memory", "75%").Memory.Limit);
        var machine = new MemoryLimit(1L << 30, MemoryLimit.OfMachine);
        Assert.Null(machine.TryShare("37.5%", out var share));
        Assert.Equal(384L << 20, share!.Bytes);
        Assert.Equal("'12.5%' of 1024mb is 128mb, and a node needs 160mb or more", machine.TryShare("12.5%", out _));
        Assert.All(["101%", "-30%", "%", "a%"], text => Assert.Contains("is not a share", Assert.IsType<Invocation.Refuse>(Parse("--memory", text)).Reason, StringComparison.Ordinal));
    }

    private static Invocation Parse(params string[] arguments) => new CommandLine(static _ => null).Parse(arguments);

    private static Options.NodeOptions Options(params string[] arguments) => Assert.IsType<Invocation.RunNode>(Parse(arguments)).Options;

    private static MemoryLimit Read(string mounts, string groups, string[] files) => Read(mounts, groups, files, MemoryLimit.Read);

    /// <param name="files">Each is a path below <c>/sys/fs/cgroup</c>, an equals sign and the content.</param>
    private static T Read<T>(string mounts, string groups, string[] files, Func<string, T> read)
    {
        using var root = new TempDirectory("cgroup");
        string[] ofProcess = ["proc/meminfo=MemTotal:        4194304 kB\nMemAvailable: 2097152 kB", "proc/self/status=RssAnon:\t  102400 kB",
            "proc/self/mountinfo=" + mounts, "proc/self/cgroup=" + groups];
        foreach (var file in files.Select(static file => "sys/fs/cgroup/" + file).Concat(ofProcess).Select(static file => file.Split('=', 2)))
        {
            var path = Path.Join(root.Path, file[0]);
            _ = Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, file[1] + "\n");
        }

        return read(root.Path);
    }
}
