using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Finds the sizes for one MEMORY PREFIXES, with bounded work for any number of keys.</summary>
/// <remarks>
/// <para>Draws alone would miss a few huge collections among millions of small keys. So the survey first divides the keys into <em>branches</em> by their
/// next byte, which takes a seek for each. It walks each small branch, and divides the large ones further. For example, <c>bull:mail:</c> has nine large
/// branches with the jobs, and a small one with <c>bull:mail:events</c>. The keys of small branches are all measured.</para>
/// <para>The large branches that remain are sampled. Such a branch may still have several prefixes, even millions, and a draw stands for thousands of keys.
/// So a prefix that draws have found there is measured by itself before it gets a row.</para>
/// </remarks>
/// <param name="pause">Lets others run.</param>
internal sealed class PrefixSurvey(StoreReadView view, byte[] asked, Func<ValueTask> pause)
{
    /// <summary>A key without a colon in so many bytes counts in the rest.</summary>
    private const int PrefixBytesMax = 256;
    private const int BranchesMax = 1500;

    // All branches share the keys that may be walked.
    private const int WalkedKeys = 50_000;
    private const int WalkedOfBranchMin = 16;
    private const int WalkedOfBranchMax = 10_000;
    private const int WalkedOfDrawnPrefix = 32;

    // The same for draws.
    private const int Draws = 10_000;
    private const int DrawsOfBranchMin = 8;
    private const int DrawsOfBranchMax = 64;
    private const int OutlierFactorMin = 50;

    // Each seek in a store with cold pages may wait for the disk. There, the three stages end after these times.
    private const int ColdDividingMs = 300;
    private const int ColdDrawingMs = 600;
    private const int ColdMeasuringMs = 850;
    private const int StretchMs = 5;

    // The draws that are made all the same. One draw from a large branch can be wrong by half about the number of its keys.
    private const int LateDraws = 400;
    private const int LateDrawsOfBranchMin = 2;

    private readonly KeySizes _sizes = new(view);
    private readonly string _rest = Encoding.Latin1.GetString(asked);
    private readonly Stopwatch _time = Stopwatch.StartNew();
    private readonly Dictionary<string, PrefixSize> _rows = new(StringComparer.Ordinal);

    // Greater shares come first. A branch passes its share on to its parts, so no large prefix takes all the work.
    private readonly PriorityQueue<Branch, double> _large = new();
    private int _branches;
    private double _keysPerDraw;
    private long _pausedAtMs;

    public async ValueTask<PrefixSize[]> RunAsync()
    {
        Examine(new Branch(asked, Share: 1));
        var undivided = new List<Branch>();
        while (_large.TryDequeue(out var branch, out _))
        {
            if (_branches < BranchesMax && branch.Prefix.Length < PrefixBytesMax && !IsLate(ColdDividingMs))
            {
                await DivideAsync(branch, undivided);
            }
            else
            {
                undivided.Add(branch);
            }
        }

        if (undivided.Count > 0)
        {
            await SampleAsync(undivided);
        }

        return PrefixSize.Rank(_rows.Values, _rest);
    }

    /// <summary>One draw of a huge collection would stand for thousands of them. So a key that outweighs half of all other draws counts once.</summary>
    private static PrefixSize Estimate(string prefix, List<SizedKey> drawn)
    {
        var (keys, bytes) = (0.0, 0.0);
        var all = drawn.Sum(static key => (double)key.Bytes);
        foreach (var key in drawn)
        {
            var others = (all - key.Bytes) / Math.Max(1, drawn.Count - 1);
            var isOutlier = drawn.Count > 1 && key.Bytes > others * Math.Max(OutlierFactorMin, drawn.Count / 2);
            keys += key.Weight;
            bytes += isOutlier ? key.Bytes + (others * (key.Weight - 1)) : key.Bytes * key.Weight;
        }

        return new PrefixSize(prefix, (long)Math.Ceiling(keys), (long)bytes, IsExact: false);
    }

    /// <summary>Counts a small branch, and queues a large one under the longest prefix that all its keys have.</summary>
    private void Examine(Branch branch)
    {
        _branches++;
        var keysMax = _branches > 1 && IsLate(ColdDividingMs) ? 0 : Math.Min(branch.Share * WalkedKeys, WalkedOfBranchMax);
        if (TryWalk(branch.Prefix, Math.Max(WalkedOfBranchMin, (int)keysMax)))
        {
            return;
        }

        var first = _sizes.FindName(branch.Prefix, branch.Prefix, isLast: false) ?? branch.Prefix;
        var last = _sizes.FindName(branch.Prefix, branch.Prefix, isLast: true) ?? branch.Prefix;
        var common = first[..first.AsSpan().CommonPrefixLength(last)];

        // Keys that share further bytes have a name there, and not an id. Other names, of other kinds of keys, are likely to follow it.
        _large.Enqueue(branch with { Prefix = common }, -branch.Share * (1 + common.Length - branch.Prefix.Length));
    }

    private async ValueTask DivideAsync(Branch branch, List<Branch> undivided)
    {
        var (prefix, parts) = (branch.Prefix, new List<byte[]>());
        for (byte[]? start = [.. prefix, 0]; start is not null && _sizes.FindName(prefix, start, isLast: false) is { } name; start = KeyRange.EndOf(parts[^1]))
        {
            if (IsLate(ColdDividingMs))
            {
                undivided.Add(branch);
                return;
            }

            parts.Add(name[..(prefix.Length + 1)]);
        }

        if (_sizes.Find(prefix) is { } key)
        {
            Count(key);
        }

        foreach (var part in parts)
        {
            Examine(new Branch(part, branch.Share / parts.Count));
            await PauseIfDueAsync();
        }
    }

    private async ValueTask SampleAsync(List<Branch> branches)
    {
        var records = 0.0;
        _ = _sizes.Draw(asked, (draws, ofLayer) =>
        {
            records = Math.Max(records, draws < DrawsOfBranchMin ? 0 : ofLayer);
            return draws < DrawsOfBranchMin;
        });
        _keysPerDraw = Math.Max(1, records / Draws);

        var (ofOne, mixed) = (new List<SizedKey>(), new List<SizedKey>());
        var drawsMin = Math.Clamp(Draws / branches.Count, DrawsOfBranchMin, DrawsOfBranchMax);
        for (var i = 0; i < branches.Count; i++)
        {
            var endMs = ColdDividingMs + ((ColdDrawingMs - ColdDividingMs) * (i + 1) / branches.Count);
            (PrefixOf(branches[i].Prefix) == _rest ? mixed : ofOne).AddRange(Draw(branches[i].Prefix, drawsMin, endMs));
            await PauseIfDueAsync();
        }

        foreach (var drawn in ofOne.GroupBy(key => PrefixOf(key.Key), StringComparer.Ordinal))
        {
            Add(Estimate(drawn.Key, [.. drawn]));
        }

        await MeasureDrawnPrefixesAsync(mixed);

        // If all draws from a branch were of deleted keys, it may still have some.
        foreach (var prefix in branches.Select(branch => PrefixOf(branch.Prefix)))
        {
            Add(new PrefixSize(_rows.ContainsKey(prefix) ? prefix : _rest, Keys: 0, Bytes: 0, IsExact: false));
        }
    }

    /// <summary>Gives rows to the largest of the prefixes that draws have found. The keys that remain count in the rest.</summary>
    private async ValueTask MeasureDrawnPrefixesAsync(List<SizedKey> drawn)
    {
        var keysLeft = drawn.Sum(static key => key.Weight);
        var (unmeasured, measured) = (new List<SizedKey>(), 0);
        foreach (var keys in drawn.GroupBy(key => PrefixOf(key.Key), StringComparer.Ordinal).OrderByDescending(static keys => keys.Sum(static key => key.Bytes * key.Weight)))
        {
            if (keys.Key == _rest || measured++ >= PrefixSize.ListedMax || (measured > 1 && IsLate(ColdMeasuringMs)))
            {
                unmeasured.AddRange(keys);
                continue;
            }

            var prefix = Encoding.Latin1.GetBytes(keys.Key);
            if (!TryWalk(prefix, WalkedOfDrawnPrefix))
            {
                var again = Draw(prefix, DrawsOfBranchMax / 4, Math.Min(ColdMeasuringMs, _time.ElapsedMilliseconds + StretchMs));
                Add(Estimate(keys.Key, again.Count > 0 ? again : [.. keys]));
            }

            // The draws of a much smaller prefix stand for similar ones that no draw has found.
            if (2 * _rows[keys.Key].Keys < keys.Sum(static key => key.Weight))
            {
                unmeasured.AddRange(keys);
            }

            keysLeft -= _rows[keys.Key].Keys;
            await PauseIfDueAsync();
        }

        if (Estimate(_rest, unmeasured) is { Keys: > 0 } rest)
        {
            var keys = Math.Max(keysLeft, unmeasured.Count);
            Add(rest with { Keys = (long)keys, Bytes = (long)(rest.Bytes * keys / rest.Keys) });
        }
    }

    private bool TryWalk(byte[] prefix, int keysMax)
    {
        if (!_sizes.AreAtMost(prefix, keysMax))
        {
            return false;
        }

        foreach (var key in _sizes.Walk(prefix))
        {
            Count(key);
        }

        return true;
    }

    private List<SizedKey> Draw(byte[] prefix, int drawsMin, long endMs)
    {
        var drawn = _sizes.Draw(prefix, (draws, records) => draws < Wanted(records / _keysPerDraw));
        _ = drawn.RemoveAll(key => view.Hides(key.Key));
        return drawn;

        double Wanted(double share) => IsLate(endMs) ? Math.Clamp(share * LateDraws / Draws, LateDrawsOfBranchMin, LateDraws) : Math.Clamp(share, drawsMin, Draws);
    }

    private void Count(SizedKey key)
    {
        if (!view.Hides(key.Key))
        {
            Add(new PrefixSize(PrefixOf(key.Key), Keys: 1, key.Bytes, key.IsExact));
        }
    }

    private void Add(PrefixSize part)
    {
        ref var row = ref CollectionsMarshal.GetValueRefOrAddDefault(_rows, part.Prefix, out _);
        row = row?.Add(part) ?? part;
    }

    private string PrefixOf(ReadOnlySpan<byte> key)
    {
        var colon = key[asked.Length..].IndexOf((byte)':');
        return colon < 0 || asked.Length + colon >= PrefixBytesMax ? _rest : Encoding.Latin1.GetString(key[..(asked.Length + colon + 1)]);
    }

    private bool IsLate(long milliseconds) => view.HasColdPages && _time.ElapsedMilliseconds > milliseconds;

    private async ValueTask PauseIfDueAsync()
    {
        if (_time.ElapsedMilliseconds - _pausedAtMs >= StretchMs)
        {
            await pause();
            _pausedAtMs = _time.ElapsedMilliseconds;
        }
    }

    /// <summary>All keys with a prefix, which need not end in a colon.</summary>
    /// <param name="Share">Of the survey's work.</param>
    private readonly record struct Branch(byte[] Prefix, double Share);
}
