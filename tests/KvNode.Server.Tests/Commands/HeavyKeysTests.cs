using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Server.Admin;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The table behind HOTKEYS, with far more keys than it holds.</summary>
public sealed class HeavyKeysTests
{
    private readonly HeavyKeys _table = new();
    private ulong _nextCold = 1_000_000;

    [Fact]
    public void OneHotKeyAmongAThousandColdOnesHasItsExactSum()
    {
        for (var i = 0; i < 200; i++)
        {
            _table.Add(hash: 1, "hot"u8, amount: 10);
            AddCold(1000);
        }

        var heaviest = _table.Heaviest(int.MaxValue);
        Assert.Equal(("hot", 2000), (Encoding.ASCII.GetString(heaviest[0].Name), heaviest[0].Sum));
        Assert.InRange(heaviest.Length, 1, CommandLimits.HeavyKeysMax);
    }

    [Fact]
    public void AKeyThatBecomesHotLateOvertakesThoseThatFillTheTable()
    {
        for (var old = 2UL; old < CommandLimits.HeavyKeysMax; old++)
        {
            _table.Add(old, "old"u8, amount: 500 + (long)old);
        }

        for (var i = 0; i < 1000; i++)
        {
            _table.Add(hash: 1, "late"u8, amount: 10);
            AddCold(500);
        }

        var heaviest = _table.Heaviest(1)[0];
        Assert.Equal("late", Encoding.ASCII.GetString(heaviest.Name));
        Assert.InRange(heaviest.Sum, 9000, 10_000);
    }

    [Fact]
    public void NewKeysAllocateNothingOnceTheTableIsFull()
    {
        AddCold(3 * CommandLimits.HeavyKeysMax);
        var before = Testing.Allocations.OfThread;
        AddCold(100_000);
        Assert.InRange(Testing.Allocations.OfThread - before, 0, 10_000);
    }

    [Fact]
    public void AForgottenRecordingEndsAfterAnHour()
    {
        var stats = new ServerStats();
        var recorder = new HotKeyRecorder(stats);
        var plan = HotKeyPlan.Parse([.. "HOTKEYS START METRICS 1 CPU".Split(' ').Select(Encoding.ASCII.GetBytes)], served: null);
        var recording = new HotKeyRecording(Id: 1, StartMs: 0, plan, RecordingPhase.Active, ElapsedMs: 3_600_000);
        _ = recorder.Answer(new HotKeyRequest(recording, FirstHash: null));
        Assert.False(recorder.Answer(default).IsActive);
        Assert.Null(stats.HotKeys);
    }

    private void AddCold(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _table.Add(_nextCold++, "cold"u8, amount: 10);
        }
    }
}
