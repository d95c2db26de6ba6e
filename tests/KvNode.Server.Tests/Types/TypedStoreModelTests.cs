using KvNode.Commands.Types;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>
/// Random batches of commands on strings, hashes, times of expiry and databases: against a plain model in memory, and in
/// stores that flush at different times, crash, and are made from snapshots. All must hold the same.
/// </summary>
public sealed class TypedStoreModelTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AStoreGivesWhatAPlainModelGives() => Seeds.Run(nameof(AStoreGivesWhatAPlainModelGives), random =>
    {
        var path = Path.Combine(_directory.Path, $"{random.Next():x8}");
        var model = new TypedModel();
        var index = 0UL;
        for (var life = 0; life < 3; life++)
        {
            using (var store = Open(path, random))
            {
                for (var batch = 0; batch < 60; batch++)
                {
                    var seed = random.Next();
                    TypedCommands.Apply(store, ++index, seed, model);
                    if (random.Next(8) == 0)
                    {
                        store.Checkpoint();
                    }

                    using var view = store.OpenView();
                    model.CheckCounts(view);
                    if (batch % 10 == 0)
                    {
                        model.CheckAll(view);
                    }
                }
            }

            Assert.Empty(Store.Verify(path, DataTypes.Layouts).Findings);
        }
    });

    [Fact]
    public void StoresThatFlushAtDifferentTimesOrCrashHoldTheSame() =>
        Seeds.Run(nameof(StoresThatFlushAtDifferentTimesOrCrashHoldTheSame), random =>
        {
            var path = Path.Combine(_directory.Path, $"{random.Next():x8}");
            using var steady = Open(path + "-steady", random);
            var crashing = Open(path + "-0", random);
            var log = new List<int>();
            try
            {
                for (var crash = 1; crash <= 4; crash++)
                {
                    for (var batch = 0; batch < 40; batch++)
                    {
                        log.Add(random.Next());
                        TypedCommands.Apply(steady, (ulong)log.Count, log[^1]);
                        TypedCommands.Apply(crashing, (ulong)log.Count, log[^1]);
                        if (random.Next(5) == 0)
                        {
                            (random.Next(2) == 0 ? steady : crashing).Checkpoint();
                        }
                    }

                    Assert.Equal(Digest(steady), Digest(crashing));
                    crashing = Crash(crashing, path, crash, random);
                    for (var index = (int)crashing.AppliedIndex; index < log.Count; index++)
                    {
                        TypedCommands.Apply(crashing, (ulong)index + 1, log[index]);
                    }

                    Assert.Equal(Digest(steady), Digest(crashing));
                }

                Assert.Equal(Digest(steady), DigestOfACopy(steady, path + "-copy", random));
            }
            finally
            {
                crashing.Dispose();
            }
        });

    private static StoreDigest Digest(Store store) => store.ComputeDigest(TestContext.Current.CancellationToken);

    /// <summary>Opens what a kill at this moment leaves on disk.</summary>
    private static Store Crash(Store store, string path, int number, Random random)
    {
        var image = $"{path}-{number}";
        while (true)
        {
            // A flush must not change the file while it is copied.
            var before = store.Status.Flushes;
            NamedState.CopyDirectory($"{path}-{number - 1}", image);
            if (store.Status.Flushes == before && Store.Verify(image, DataTypes.Layouts).Findings.Count == 0)
            {
                break;
            }

            Directory.Delete(image, recursive: true);
        }

        store.Dispose();
        return Open(image, random);
    }

    private static StoreDigest DigestOfACopy(Store store, string path, Random random)
    {
        using var copy = Open(path, random);
        TypedCommands.Apply(copy, 1, random.Next());
        using var view = store.OpenView(out var engineState);
        var header = new SnapshotHeader(view.Index, view.Term, view.ClockMs, view.Revision, []) { EngineState = engineState };
        using var stream = new SnapshotStream(header, new StoreRecordSource(view));
        using (var install = StoreInstall.Begin(copy, NamedState.Manifest(header)))
        {
            NamedState.Feed(install, SnapshotSupport.ReadAll(stream, 10_000));
            install.Commit();
        }

        return Digest(copy);
    }

    private static Store Open(string path, Random random) => Store.Open(path, new StoreOptions
    {
        Layouts = DataTypes.Layouts,
        WriteBufferBytes = random.Next(2) == 0 ? 64 * 1024 : 4 * 1024 * 1024,
        FlushInterval = TimeSpan.FromMilliseconds(random.Next(5, 200)),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });
}
