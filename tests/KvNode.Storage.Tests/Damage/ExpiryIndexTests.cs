using System.Diagnostics;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;
using static KvNode.Storage.Tests.SampleStore;

namespace KvNode.Storage.Tests;

/// <summary>One bit in a page of the index of expiry is wrong. The store loses nothing, goes on, and ends sound.</summary>
public sealed class ExpiryIndexTests : IDisposable
{
    private const int Keys = 600;

    private static readonly PageScope[] Scopes = [PageScope.Roots, PageScope.Branches, PageScope.Leaves];

    private readonly DiskTestDirectory _directory = new();

    private string DataFile => Store.DataFileIn(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void NoBitOfTheIndexStopsAStore(bool hasChecksums) => Seeds.Run($"{nameof(NoBitOfTheIndexStopsAStore)}({hasChecksums})", random =>
    {
        var (sound, places) = Fill(hasChecksums);
        var kinds = places.Where(static place => place.Kind.StartsWith("e ", StringComparison.Ordinal))
            .GroupBy(static place => place.Kind, static (_, ofKind) => ofKind.ToArray()).ToList();
        Assert.Contains(kinds, static ofKind => ofKind[0].Kind == "e branch child");
        var (failures, flips, watch) = (new List<string>(), 0, Stopwatch.StartNew());
        do
        {
            foreach (var (ofKind, scope) in kinds.SelectMany(static _ => Scopes, static (ofKind, scope) => (ofKind, scope)))
            {
                var place = ofKind[random.Next(ofKind.Length)];
                var (at, bit, isRead) = (random.Next(place.Bytes), random.Next(8), random.Next(2) == 0);
                var data = sound.ToArray();
                data[place.At + at] ^= (byte)(1 << bit);
                File.WriteAllBytes(DataFile, data);
                flips++;
                var sample = new SampleStore(_directory.Path, scope);
                if (sample.Ask("use", () => Use(sample, isRead, mayLosePages: !place.Kind.EndsWith("key", StringComparison.Ordinal))) is not "sound" and var wrong)
                {
                    failures.Add($"{place.Kind} of {KeyText.Show(place.Key)}, byte {at}, bit {bit}, {scope}, read {isRead}: {wrong} {sample.Damage.LastOrDefault()?.Message}");
                }
            }
        }
        while (watch.Elapsed < Soak.Time(TimeSpan.Zero));

        Console.WriteLine($"{flips} bits in {kinds.Count} kinds of places");
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    });

    [Theory]
    [InlineData("d")]
    [InlineData("e")]
    public void AMalformedPageFailsNoLookAtTheCacheAndNoSearchForTheNextExpiry(string tree)
    {
        var (data, places) = Fill(hasChecksums: true);

        // A start checks the first leaf.
        foreach (var place in places.Where(place => place.Kind == $"{tree} leaf number").Skip(1))
        {
            data[place.At] ^= 0x40;
        }

        File.WriteAllBytes(DataFile, data);
        var sample = new SampleStore(_directory.Path, PageScope.Branches);
        using var store = sample.Open();
        Assert.True(SpinWait.SpinUntil(() => store.HasColdPages is var _ && !sample.Damage.IsEmpty, TimeSpan.FromMinutes(1)));
        using var view = store.OpenView();
        view.ShowTime(TimeOf(0) + (Keys / 2));
        Assert.True(view.ExpiresUntil(StartMs + MonthMs));
    }

    private static byte[] KeyOf(int i) => Bytes($"key{i:D4}");

    /// <summary>The index has another order than the keys.</summary>
    private static long TimeOf(int i) => StartMs + 1000 + (i * 7 % Keys);

    private static long CountAt(Store store, long timeMs)
    {
        using var view = store.OpenView();
        view.HideExpired(timeMs);
        return view.Count;
    }

    private (byte[] Data, List<FilePlace> Places) Fill(bool hasChecksums)
    {
        using (var store = new SampleStore(_directory.Path, PageScope.Leaves).Open())
        {
            // The second round leaves old copies of the pages in the file.
            for (var round = 1; round >= 0; round--)
            {
                var view = store.BeginBatch();
                view.AdvanceClock(StartMs);
                view.Forms = view.Forms with { ExpiryChecksums = hasChecksums };
                for (var i = 0; i < Keys; i++)
                {
                    view.SetString(KeyOf(i), "value"u8, TimeOf(i) + round);
                }

                store.Publish(store.AppliedIndex + 1, 1, StartMs, "engine"u8);
                store.Checkpoint();
            }
        }

        return (File.ReadAllBytes(DataFile), new FilePlaces(DataFile).All);
    }

    /// <param name="isRead">The scrub finds the damage. Otherwise a flush does, which moves each key in the index.</param>
    private string Use(SampleStore sample, bool isRead, bool mayLosePages)
    {
        using (var store = sample.Open())
        {
            if (isRead && sample.Ask("scrub", () => Scrub(store)) is not (Reported or "") and var wrong)
            {
                return wrong;
            }

            var laterMs = isRead ? 0 : 5000;
            _ = Flush(store, StartMs, view =>
            {
                for (var i = 0; i < (isRead ? 1 : Keys); i++)
                {
                    view.SetString(KeyOf(i), "other"u8, TimeOf(i) + laterMs);
                }
            });
            _ = Scrub(store);
            Assert.Equal(Keys - 101, CountAt(store, TimeOf(0) + laterMs + 100));
            _ = Flush(store, TimeOf(0) + laterMs + Keys - 11, static view => view.SetString("new"u8, "1"u8));
            Assert.Equal(11, CountAt(store, StartMs));
        }

        var findings = Store.Verify(_directory.Path, Layouts).Findings;
        return findings.FirstOrDefault(finding => !mayLosePages || !finding.Contains("RAFT COMPACT regains them", StringComparison.Ordinal)) ?? "sound";

        static string Scrub(Store store)
        {
            using var view = store.OpenView();
            _ = new RangeHasher().Hash(view, default);
            return "";
        }
    }
}
