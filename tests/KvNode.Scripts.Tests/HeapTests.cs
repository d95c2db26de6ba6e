using System.Text;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>These tests measure the heap of the whole process, so nothing runs beside them.</summary>
[CollectionDefinition(nameof(HeapTests), DisableParallelization = true)]
[Collection(nameof(HeapTests))]
public sealed class HeapTests
{
    /// <summary>Each deep call leaves a long string in a slot that no later one reaches. Together they have 200 times the script's memory.</summary>
    [Fact]
    public void TheDeepStackKeepsNoGarbage()
    {
        const string Source = """
            local function f(n) if n == 0 then local s = ('x'):rep(2e6) return #s end return 0 + f(n - 1) end
            for depth = 1000, 204, -2 do f(depth) end
            redis.call('PING')
            """;
        var host = new WeighingHost();
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(Source), out var script, out _));
        var before = GC.GetTotalMemory(forceFullCollection: true);
        Assert.Equal(ScriptEnd.Returned, script.Run(host, [], [], Budgets.Default with { BytesMax = 8 << 20 }).End);
        Assert.True(host.HeapBytes - before < 300 << 20, $"the heap has grown by {host.HeapBytes - before} bytes");
    }

    private sealed class WeighingHost : IScriptHost
    {
        public long HeapBytes { get; private set; }

        public ReadOnlySpan<byte> Call(ScriptCommand command, int protocol)
        {
            HeapBytes = GC.GetTotalMemory(forceFullCollection: true);
            return "+OK\r\n"u8;
        }

        public bool? IsPermitted(ScriptCommand command) => true;

        public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message)
        {
        }
    }
}
