using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Large writes through three engines, whose arrays come from one pool that poisons them.</summary>
public sealed class PooledPayloadTests
{
    /// <summary>For all tests of this project.</summary>
    [ModuleInitializer]
    internal static void PoisonReturnedArrays() => LongBufferPool.OfNode.Poisons = true;

    [Fact]
    public async Task EachNodeGetsEachValueBesideASlowFollowerAndChangesOfLeader()
    {
        using var mayFlush = new ManualResetEventSlim();
        await using var rig = new ClusterRig();
        var a = await rig.StartAsync("a");
        var b = await rig.StartAsync("b", join: a.Address);
        var slow = await rig.StartAsync("c", join: a.Address, mayFlush: mayFlush);
        var written = new ConcurrentQueue<int>();
        try
        {
            await b.SeesAsync(voters: 3);
            await slow.SeesAsync(voters: 3);
            var writing = Task.WhenAll(Enumerable.Range(0, 4).Select(client => WriteAsync(client % 2 == 0 ? a : b, first: client * 100, written)));
            for (var turn = 0; !writing.IsCompleted; turn++)
            {
                var count = written.Count;
                await a.UntilAsync(() => written.Count >= count + 8 || writing.IsCompleted, static () => "no write is answered");
                _ = await a.Engine.TransferLeadershipAsync(turn % 2 == 0 ? b.Address : a.Address);
            }

            await writing;
            Assert.Contains(written, number => !slow.Has(KeyOf(number)));
        }
        finally
        {
            mayFlush.Set();
        }

        foreach (var node in (RigNode[])[a, b, slow])
        {
            await node.UntilAsync(() => node.Fatal.IsCompleted || written.All(number => node.Has(KeyOf(number))), static () => "a write is missing");
            Assert.Null(node.Fatal.IsCompleted ? await node.Fatal : null);
            Assert.DoesNotContain(written, number => node.Get(KeyOf(number)) != ValueOf(number));
        }
    }

    private static async Task WriteAsync(RigNode node, int first, ConcurrentQueue<int> written)
    {
        for (var number = first; number < first + 15; number++)
        {
            Assert.Equal("+OK\r\n", await node.SetAsync(KeyOf(number), ValueOf(number)));
            written.Enqueue(number);
        }
    }

    private static string KeyOf(int number) => $"key{number}";

    private static string ValueOf(int number) => new(new Random(number).GetItems<char>("abcdefghijklmnop", 270_000 + number));
}
