using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Replayed commands wait for one cold page after the other. Once that has taken long, this preloads the store. The replaying thread.</summary>
internal sealed class ReplayWarmer(StoreOptions options)
{
    // The length of the rest of the replay is not known. Each second of waiting stands for so many reads to come.
    private const double ReadsPerBlockedSecond = 30_000;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(250);

    private ThreadWatch? _watch;
    private TimeSpan _blocked;
    private bool _isDone;

    /// <summary>Before each batch.</summary>
    public void Look(DiskKeyspace disk)
    {
        var watch = _watch ??= ThreadWatch.Start();
        if (_isDone || watch.Elapsed < LookInterval)
        {
            return;
        }

        _watch = ThreadWatch.Start();
        if (watch.ReadBlocked() is var blocked && blocked > watch.Elapsed / 2 && disk.HasColdPages)
        {
            _blocked += blocked;
            _isDone = Preload.IsCheaper(disk.FileBytes, _blocked.TotalSeconds * ReadsPerBlockedSecond);
        }

        if (_isDone && Preload.Fits(disk.FileBytes, options))
        {
            Preload.Run(disk, static _ => { });
        }
    }
}
