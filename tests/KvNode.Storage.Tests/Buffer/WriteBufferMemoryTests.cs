using System.Globalization;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Where a write buffer's memory comes from, when it goes back, and what the garbage collector sees of it.</summary>
[Collection(nameof(WholeProcess))]
public sealed class WriteBufferMemoryTests
{
    private const long Megabyte = 1024 * 1024;

    [Fact]
    public void TheLastPinGivesTheMemoryBackToTheKernel()
    {
        var buffer = new WriteBuffer();
        var before = ResidentBytes();
        var value = WriteBufferSupport.Repeat(0x55, 10_000);
        for (var i = 0; i < 20_000; i++)
        {
            buffer.Put(1, WriteBufferSupport.Number(i), value);
        }

        var full = ResidentBytes();
        Assert.InRange(full - before, 180 * Megabyte, 240 * Megabyte);
        Assert.InRange(buffer.Bytes, 190 * Megabyte, 205 * Megabyte);

        var pin = buffer.Pins.ForView;
        Assert.True(buffer.Pins.TryTake(pin));
        buffer.Pins.Retire();
        Assert.InRange(ResidentBytes() - before, 180 * Megabyte, 240 * Megabyte);
        Assert.Equal(BufferLookup.Value, buffer.TryGet(1, WriteBufferSupport.Number(19_999), out var last));
        Assert.True(last.SequenceEqual(value));

        buffer.Pins.Release(pin);
        Assert.False(buffer.Pins.TryTake(pin));
        Assert.InRange(ResidentBytes() - before, -40 * Megabyte, 40 * Megabyte);
    }

    [Fact]
    public void ReleasingOnceTooOftenIsCaught()
    {
        var buffer = new WriteBuffer();
        buffer.Pins.Retire();
        Assert.Throws<InvariantException>(() => buffer.Pins.Release(buffer.Pins.ForView));
    }

    [Fact]
    public void ManySmallBuffersLeaveNothingBehind()
    {
        var before = MappedBytes();
        for (var i = 0; i < 2000; i++)
        {
            var buffer = new WriteBuffer();
            for (var k = 0; k < 3; k++)
            {
                buffer.Put(1, WriteBufferSupport.Number(k), WriteBufferSupport.Number(i));
            }

            buffer.Pins.Retire();
        }

        // One chunk of 4 MiB each, were they kept: 8 GiB.
        Assert.InRange(MappedBytes() - before, long.MinValue, 512 * Megabyte);
    }

    [Fact]
    public void TablesThatWereOutgrownGoBackToo()
    {
        // Forty times 1 MiB of outgrown tables and 2 MiB of the last, were they kept: in every round. A thread that starts maps its
        // stack, in one round.
        var least = long.MaxValue;
        for (var round = 0; round < 5 && least > 32 * Megabyte; round++)
        {
            var before = MappedBytes();
            for (var i = 0; i < 40; i++)
            {
                Outgrow(new WriteBuffer());
            }

            least = Math.Min(least, MappedBytes() - before);
        }

        Assert.InRange(least, long.MinValue, 32 * Megabyte);

        static void Outgrow(WriteBuffer buffer)
        {
            for (var k = 0; k < 70_000; k++)
            {
                buffer.Put(1, WriteBufferSupport.Number(k), default);
            }

            buffer.Pins.Retire();
        }
    }

    [Fact]
    public void AWalkOfATableWithoutKeysSortsNoneOfTheOthers()
    {
        var buffer = new WriteBuffer();
        WriteAll(buffer, Keys(10_000), 1, new byte[64]);
        var before = Allocations.OfThread;
        var isFound = buffer.OpenCursor(1, table: 0).SeekAtOrAfter(default);
        Assert.InRange(Allocations.OfThread - before, 0, 10_000);
        Assert.False(isFound);
        buffer.Pins.Retire();
    }

    [Fact]
    public void LookupsAllocateNothingAndOverwritesNextToNothing()
    {
        var buffer = new WriteBuffer();
        var keys = Keys(10_000);
        var value = new byte[64];
        WriteAll(buffer, keys, 1, value);
        WriteAll(buffer, keys, 2, value);
        ReadAll(buffer, keys);

        var found = 0;
        Assert.Equal(0, Allocations.WhenWarm(() => found = ReadAll(buffer, keys)));
        Assert.Equal(2 * keys.Length, found);

        // One and a half megabytes of versions: at most the list of chunks grows, once.
        var before = Allocations.OfThread;
        WriteAll(buffer, keys, 3, value);
        Assert.InRange(Allocations.OfThread - before, 0, 512);

        before = Allocations.OfThread;
        foreach (var key in keys)
        {
            buffer.Delete(4, key);
        }

        Assert.InRange(Allocations.OfThread - before, 0, 512);
        buffer.Pins.Retire();
    }

    [Fact]
    public void NewKeysCostTheCollectorNextToNothing()
    {
        const int Warm = 40_000;
        var buffer = new WriteBuffer();
        var keys = Keys(140_000);
        WriteAll(buffer, keys.AsSpan(0, Warm), 1, default);

        // Only lists of chunks, of runs and of mappings grow.
        var before = Allocations.OfThread;
        WriteAll(buffer, keys.AsSpan(Warm), 2, default);
        Assert.InRange(Allocations.OfThread - before, 0, (keys.Length - Warm) / 10);
        buffer.Pins.Retire();
    }

    private static byte[][] Keys(int count)
    {
        var random = new Random(5);
        var keys = new byte[count][];
        for (var i = 0; i < count; i++)
        {
            keys[i] = WriteBufferSupport.Bytes(random, 16);
        }

        return keys;
    }

    private static void WriteAll(WriteBuffer buffer, ReadOnlySpan<byte[]> keys, ulong sequence, ReadOnlySpan<byte> value)
    {
        foreach (var key in keys)
        {
            buffer.Put(sequence, key, value);
        }
    }

    private static int ReadAll(WriteBuffer buffer, byte[][] keys)
    {
        var found = 0;
        foreach (var key in keys)
        {
            found += buffer.TryGet(1, key, out _) == BufferLookup.Value ? 1 : 0;
            found += buffer.TryGet(1, key.AsSpan(1), out _) == BufferLookup.Missing ? 1 : 0;
        }

        return found;
    }

    private static long MappedBytes() => Pages(0);

    private static long ResidentBytes() => Pages(1);

    private static long Pages(int column)
    {
        // Pages, as decimal numbers: mapped, resident, ... (proc_pid_statm(5)).
        var fields = File.ReadAllText("/proc/self/statm").Split(' ');
        return long.Parse(fields[column], CultureInfo.InvariantCulture) * Environment.SystemPageSize;
    }
}
