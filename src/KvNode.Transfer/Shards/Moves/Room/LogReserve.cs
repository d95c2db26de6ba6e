using KvNode.Commands.Table.Features;
using KvNode.Transfer.Shards.Moves.Core;

namespace KvNode.Transfer.Shards.Moves.Room;

/// <summary>A file beside the log that holds disk space while a move runs. When the log finds the disk full, it gets that space for the steps
/// that end the move. Each member has its own.</summary>
internal sealed class LogReserve(IFeatureHost host, TimeProvider time)
{
    private const string FileName = "move.reserve";
    private const string Refusal = "the disk is full, and its last space is kept for a move of slots";
    private const long BytesMax = RoomLimits.LogReserveParts * RoomLimits.LogReservePartBytes;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(50);

    private readonly string _directory = host.Setting("log-dir")!;

    private string FilePath => Path.Join(_directory, FileName);

    private bool IsMoving => host.State.Moves.State is var state && (state.OpenImport is not null || state.Jobs.Exists(static job => job.Phase < JobPhase.Trimming));

    private bool IsLogFull => host.RaftStatus.WriteRefusal is { } refusal && refusal != Refusal && refusal != host.Store.FlushError;

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            for (; IsMoving; await Task.Delay(PollPeriod, time, stop))
            {
                Try(Adjust);
            }

            Try(() => File.Delete(FilePath));
            host.Store.OutsideRefusal = null;
            for (var news = host.State.Moves.News; !IsMoving; news = host.State.Moves.News)
            {
                await news.WaitAsync(stop);
            }
        }
    }

    private static void Try(Action change)
    {
        try
        {
            change();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The move goes on with the reserve that there is. A disk that fails is the log's to report.
        }
    }

    private void Adjust()
    {
        var bytes = new FileInfo(FilePath) is { Exists: true } file ? file.Length : 0;
        if (bytes > 0 && IsLogFull)
        {
            // Neither the clients nor the flush shall take the space.
            host.Store.OutsideRefusal = Refusal;
            TransferLog.MoveReserveUsed(host.Logger);
            host.Store.WithoutFlush(() => GiveUp(bytes));
        }
        else if (bytes < BytesMax && DiskSpace.Of(_directory).FreeBytes >= 2 * BytesMax)
        {
            host.Store.OutsideRefusal = null;
            Fill();
        }
    }

    private void GiveUp(long bytes)
    {
        using (var file = File.OpenHandle(FilePath, FileMode.Open, FileAccess.Write))
        {
            RandomAccess.SetLength(file, Math.Max(0, bytes - RoomLimits.LogReservePartBytes));
        }

        for (var began = time.GetTimestamp(); IsLogFull && time.GetElapsedTime(began).TotalMilliseconds < RoomLimits.LogResumeMilliseconds;)
        {
            Thread.Sleep(PollPeriod);
        }
    }

    /// <summary>Zeros would take no space on a file system that compresses.</summary>
    private void Fill()
    {
        var block = new byte[64 << 10];
        using var file = File.OpenHandle(FilePath, FileMode.OpenOrCreate, FileAccess.Write);
        for (var at = RandomAccess.GetLength(file); at < BytesMax; at += block.Length)
        {
            Random.Shared.NextBytes(block);
            RandomAccess.Write(file, block, at);
        }
    }
}
