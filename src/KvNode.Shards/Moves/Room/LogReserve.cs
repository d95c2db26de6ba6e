using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Moves.Room;

/// <summary>A file beside the log that holds disk space while a move runs. When the log finds the disk full, it gets that space for the steps
/// that end the move. Each member has its own.</summary>
internal sealed class LogReserve(IFeatureHost host, TimeProvider time)
{
    private const string FileName = DataFiles.LogReserve;
    private const long BytesMax = RoomLimits.LogReserveParts * RoomLimits.LogReservePartBytes;

    private readonly string _directory = host.Setting("log-dir")!;

    private string FilePath => Path.Join(_directory, FileName);

    private bool IsLogFull => host.RaftStatus.LogRefusal is { } refusal && refusal != host.Store.FlushError;

    public void Adjust(bool isMoving)
    {
        if (!isMoving)
        {
            NoteLoan(isOnLoan: false);
            File.Delete(FilePath);
            return;
        }

        var bytes = new FileInfo(FilePath) is { Exists: true } file ? file.Length : 0;
        if (bytes > 0 && IsLogFull)
        {
            // Neither the clients nor the flush shall take the space.
            NoteLoan(isOnLoan: true);
            ShardLog.MoveReserveUsed(host.Logger);
            host.Store.WithoutFlush(() => GiveUp(bytes));
        }
        else if (bytes < BytesMax && DiskSpace.Of(_directory).FreeBytes >= 2 * BytesMax)
        {
            NoteLoan(isOnLoan: false);
            Fill();
        }
    }

    private void NoteLoan(bool isOnLoan) => host.Store.Reserve.Move = host.Store.Reserve.Move with { IsLogOnLoan = isOnLoan };

    private void GiveUp(long bytes)
    {
        using (var file = File.OpenHandle(FilePath, FileMode.Open, FileAccess.Write))
        {
            RandomAccess.SetLength(file, Math.Max(0, bytes - RoomLimits.LogReservePartBytes));
        }

        for (var began = time.GetTimestamp(); IsLogFull && time.GetElapsedTime(began).TotalMilliseconds < RoomLimits.LogResumeMilliseconds;)
        {
            Thread.Sleep(RoomLimits.PollPeriod);
        }
    }

    /// <summary>Zeros would take no space on a file system that compresses.</summary>
    private void Fill()
    {
        var block = new byte[64 << 10];
        using var file = PrivateFiles.OpenHandle(FilePath, FileMode.OpenOrCreate, FileAccess.Write);
        for (var at = RandomAccess.GetLength(file); at < BytesMax; at += block.Length)
        {
            Random.Shared.NextBytes(block);
            RandomAccess.Write(file, block, at);
        }
    }
}
