using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Compactions beside random writes and flushes: the store holds what a model holds, or a store that is never compacted.</summary>
public sealed class CompactionModelTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ACompactedStoreGivesWhatAPlainModelGives() => Seeds.Run(nameof(ACompactedStoreGivesWhatAPlainModelGives), random =>
    {
        var path = Path.Combine(_directory.Path, $"{random.Next():x8}");
        var model = new TypedModel();
        using (var store = Open(path, 64 << 10))
        {
            for (var round = 0; round < 6; round++)
            {
                CompactBeside(store, random, () => TypedCommands.Apply(store, store.AppliedIndex + 1, random.Next(), model));
                using var view = store.OpenView();
                model.CheckCounts(view);
                model.CheckAll(view);
            }
        }

        Assert.Empty(Store.Verify(path, DataTypes.Layouts).Findings);
    });

    [Fact]
    public void LongKeysAndLargeDeletionsLeaveWhatTheyLeaveWithoutCompaction() =>
        Seeds.Run(nameof(LongKeysAndLargeDeletionsLeaveWhatTheyLeaveWithoutCompaction), random =>
        {
            var path = Path.Combine(_directory.Path, $"{random.Next():x8}");
            using var twin = Open(path + "-twin", 64 << 20);
            using (var store = Open(path, 512 << 10))
            {
                for (var round = 0; round < 3; round++)
                {
                    CompactBeside(store, random, () =>
                    {
                        var seed = random.Next();
                        store.Write(view => WriteInBulk(view, new Random(seed)));
                        twin.Write(view => WriteInBulk(view, new Random(seed)));
                    });
                    Assert.Equal(twin.ComputeDigest(TestContext.Current.CancellationToken), store.ComputeDigest(TestContext.Current.CancellationToken));
                }
            }

            Assert.Empty(Store.Verify(path, DataTypes.Layouts).Findings);
        });

    /// <summary>Each step of the compaction waits a moment for another batch, so flushes meet the watermark at many places.</summary>
    private static void CompactBeside(Store store, Random random, Action writeBatch)
    {
        const int BatchesBefore = 12;
        const int BatchesBesideMax = 50;
        for (var batch = 0; batch < BatchesBefore; batch++)
        {
            writeBatch();
        }

        var isWriting = true;
        store.Compactor.Failpoint = step =>
        {
            var index = store.AppliedIndex;
            _ = SpinWait.SpinUntil(() => step == CompactionStep.ApplyChanges || store.AppliedIndex > index || !Volatile.Read(ref isWriting), 20);
        };
        Assert.Null(store.Compactor.Start());
        for (var batch = 0; batch < BatchesBesideMax && store.Compactor.Status.IsInProgress; batch++)
        {
            writeBatch();
            if (random.Next(2) == 0)
            {
                store.Checkpoint();
            }
        }

        Volatile.Write(ref isWriting, false);
        store.AssertCompacted();
    }

    private static void WriteInBulk(WriteView view, Random random)
    {
        view.AdvanceClock(view.ClockMs + random.Next(100));
        view.Database = random.Next(3);
        view.BeginCommand();
        var name = LongKey(random);
        switch (random.Next(12))
        {
            case 0:
                view.Clear();
                break;
            case < 3:
                _ = view.Remove([(byte)'h', (byte)random.Next(3)]);
                break;
            case < 6:
                using (var hash = view.Hash([(byte)'h', (byte)random.Next(3)]))
                {
                    _ = hash.Set(name, name);
                    for (var field = 0; field < 1500; field++)
                    {
                        _ = hash.Set(CompactionSupport.Key(random.Next(100_000)), "value"u8);
                    }
                }

                break;
            default:
                for (var count = 0; count < 1500; count++)
                {
                    var key = count % 100 == 0 ? LongKey(random) : CompactionSupport.Key(random.Next(5000));
                    if (random.Next(4) == 0)
                    {
                        _ = view.Remove(key);
                    }
                    else
                    {
                        view.SetString(key, new byte[random.Next(80)], random.Next(2) * (view.ClockMs + random.Next(1, 1000)));
                    }
                }

                break;
        }

        view.Database = 0;
    }

    private static byte[] LongKey(Random random)
    {
        int[] lengths = [0, 503, 504, 510, 511, 512, 1013, 1014, 1015, 4096, StoreLimits.KeyBytesMax];
        var key = new byte[lengths[random.Next(lengths.Length)]];
        key.AsSpan().Fill((byte)(255 * random.Next(2)));
        key.AsSpan(Math.Max(0, key.Length - 1)).Fill((byte)random.Next(3));
        return key;
    }

    private static Store Open(string path, long bufferBytes) => Store.Open(path, new StoreOptions
    {
        Layouts = DataTypes.Layouts,
        WriteBufferBytes = bufferBytes,
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });
}
