namespace KvNode.Raft.Engine;

/// <summary>Measures one stage of a snapshot's transfer, and logs its progress now and then. Any thread.</summary>
internal sealed class TransferMeter(TransferStage stage, ulong peer, ulong index, long totalBytes, TimeProvider time, Action<string> log)
{
    private static readonly TimeSpan FirstLineAfter = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LineInterval = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly long _beganAt = time.GetTimestamp();
    private TimeSpan _nextLineAfter = FirstLineAfter;
    private long _bytes;
    private long _totalBytes = totalBytes;

    public TransferProgress Progress
    {
        get
        {
            lock (_gate)
            {
                return new TransferProgress(stage, peer, index, ByteProgress.After(Elapsed, _bytes, _totalBytes));
            }
        }
    }

    private TimeSpan Elapsed => time.GetElapsedTime(_beganAt);

    /// <param name="total">The newest estimate of the size.</param>
    public void Note(long bytes, long total)
    {
        lock (_gate)
        {
            (_bytes, _totalBytes) = (bytes, Math.Max(bytes, total));
            if (Elapsed < _nextLineAfter)
            {
                return;
            }

            _nextLineAfter = Elapsed + LineInterval;
        }

        var progress = Progress;
        var what = stage switch
        {
            TransferStage.Prepare => $"preparing the snapshot of entry {index} for node {peer:x16}",
            TransferStage.Send => $"sending the snapshot of entry {index} to node {peer:x16}",
            _ => $"receiving the snapshot of entry {index} from node {peer:x16}",
        };
        var left = progress.SecondsLeft < 0 ? "" : $", about {progress.SecondsLeft} s left";
        log($"{what}: {progress.Done.Bytes} of about {progress.Done.TotalBytes} bytes, {progress.Done.Percent}%{left}");
    }
}
