using System.Diagnostics;
using KvNode.Storage.Salvage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;
using static KvNode.Storage.Tests.SampleStore;

namespace KvNode.Storage.Tests;

/// <summary>A salvage saves only true values, and lists each key that it does not save.</summary>
public sealed class StoreSalvageTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private readonly byte[] _sound;

    // The keys of the last commit and of the one before it, by applied index.
    private readonly Dictionary<ulong, Dictionary<(int Database, string Key), string>> _truths = [];

    public StoreSalvageTests()
    {
        var sample = new SampleStore(Source, PageScope.Leaves);
        sample.Fill();
        using (var store = sample.Open())
        {
            _truths[FilledIndex] = Contents(store);
            _ = Flush(store, StartMs, static view =>
            {
                view.BeginCommand();
                view.SetString(""u8, "the empty key"u8);
                view.SetString("last"u8, "commit"u8);
            });
            _truths[FilledIndex + 1] = Contents(store);
        }

        _sound = File.ReadAllBytes(Store.DataFileIn(Source));
    }

    private string Source => Path.Combine(_directory.Path, "source");

    private string Target => Path.Combine(_directory.Path, "target");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ASoundStoreLosesNothing()
    {
        Assert.Null(FindWrong(_sound, out var missing));
        Assert.Equal(0, missing);
        Assert.Empty(Store.Verify(Target, Layouts).Findings);
    }

    [Fact]
    public void NoBitOfAnyKindOfPlaceGivesAWrongValueOrASilentLoss() => Seeds.Run(nameof(NoBitOfAnyKindOfPlaceGivesAWrongValueOrASilentLoss), random =>
    {
        var kinds = new FilePlaces(Store.DataFileIn(Source)).All.GroupBy(static place => place.Kind, static (_, places) => places.ToArray()).ToList();
        var failures = new List<string>();
        var flips = 0;
        var harmless = 0;
        var watch = Stopwatch.StartNew();
        do
        {
            foreach (var place in kinds.Select(places => places[random.Next(places.Length)]))
            {
                var at = place.At + random.Next(place.Bytes);
                var bit = random.Next(8);
                var data = _sound.ToArray();
                data[at] ^= (byte)(1 << bit);
                if (FindWrong(data, out var missing) is { } wrong)
                {
                    failures.Add($"{place.Kind} of {KeyText.Show(place.Key)}, byte {at - place.At}, bit {bit}: {wrong}");
                }

                flips++;
                harmless += missing <= 2 ? 1 : 0;
            }
        }
        while (watch.Elapsed < Soak.Time(TimeSpan.Zero));

        Console.WriteLine($"{flips} bits, of which {harmless} have cost at most two keys");
        Assert.True(failures.Count == 0, string.Join('\n', failures));
        Assert.InRange(harmless, flips * 2 / 3, flips);
    });

    /// <summary>The walk of a bucket or of a further table takes only the nodes with its prefix, so a damaged one can leave it without a trace.</summary>
    [Theory]
    [InlineData("x leaf end of id", 0)]
    [InlineData("x leaf offset", 2)]
    public void ANodeThatLeavesItsBucketIsListed(string kind, int bit)
    {
        foreach (var place in new FilePlaces(Store.DataFileIn(Source)).All.Where(place => place.Kind == kind && place.Key.AsSpan().EndsWith("44"u8)))
        {
            var data = _sound.ToArray();
            data[place.At] ^= (byte)(1 << bit);
            Assert.Null(FindWrong(data, out _));
        }
    }

    [Fact]
    public void PagesOfNoiseAndACutFileGiveNoWrongValue() => Seeds.Run(nameof(PagesOfNoiseAndACutFileGiveNoWrongValue), random =>
    {
        var pageBytes = Environment.SystemPageSize;
        for (var round = 0; round < 20; round++)
        {
            var data = _sound[..(round % 4 == 0 ? random.Next(_sound.Length) : _sound.Length)];
            for (var i = 0; i < round && data.Length > pageBytes; i++)
            {
                // Half of them keep their header, so that the noise is taken for nodes.
                var kept = random.Next(2) * 16;
                random.NextBytes(data.AsSpan((random.Next(data.Length / pageBytes) * pageBytes) + kept, pageBytes - kept));
            }

            Assert.Null(FindWrong(data, out _));
        }
    });

    private static Dictionary<(int Database, string Key), string> Contents(Store store)
    {
        var contents = new Dictionary<(int, string), string>();
        using var view = store.OpenView();
        using var records = new StoreRecordSource(view);
        while (records.MoveNext())
        {
            List<string> parts = [records.Info.ToString()];
            if (records.Info.Kind == ValueKind.String)
            {
                var value = new byte[records.ValueLength];
                records.CopyValue(0, value);
                parts.Add(Convert.ToHexString(System.IO.Hashing.XxHash3.Hash(value)));
            }

            while (records.Info.Kind != ValueKind.String && records.MoveNextItem())
            {
                parts.Add($"{Convert.ToHexString(records.ItemName)}={Convert.ToHexString(records.ItemValue)}");
            }

            contents[(records.Database, System.Text.Encoding.Latin1.GetString(records.Key))] = string.Join(' ', parts);
        }

        return contents;
    }

    private static bool Lists(Loss loss, byte[] key) => loss.IsOfItems
        ? key.AsSpan().SequenceEqual(loss.Key)
        : (loss.After is null || key.AsSpan().SequenceCompareTo(loss.After) > 0) && (loss.Before is null || key.AsSpan().SequenceCompareTo(loss.Before) < 0);

    /// <param name="missing">The number of keys of the last commit that are not saved.</param>
    private string? FindWrong(byte[] data, out int missing)
    {
        File.WriteAllBytes(Store.DataFileIn(Source), data);
        if (Directory.Exists(Target))
        {
            Directory.Delete(Target, recursive: true);
        }

        var lost = StoreSalvage.Copy(Source, Target, Layouts);
        using var store = new SampleStore(Target, PageScope.Leaves).Open();
        var saved = Contents(store);
        missing = _truths[FilledIndex + 1].Count - saved.Count;

        // Without any commit, the index 0 tells the caller that all is missing.
        var truth = store.AppliedIndex == 0 ? [] : _truths[store.AppliedIndex];
        using var view = store.OpenView();
        var losses = StoreSalvage.LossesIn(view, lost);
        var wrong = saved.Keys.Where(key => truth.GetValueOrDefault(key) != saved[key]).Select(static key => $"{key} is wrong");
        var silent = truth.Keys.Where(key => !saved.ContainsKey(key) && !losses.Exists(loss => loss.Database == key.Database && Lists(loss, Bytes(key.Key))));
        return wrong.Concat(silent.Select(static key => $"{key} is not listed")).Select(static text => text[^Math.Min(text.Length, 80)..]).FirstOrDefault();
    }
}
