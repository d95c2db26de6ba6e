namespace KvNode.Commands.Stats;

/// <summary>The costliest log entries that this node has applied. Work is the load of the store's meter. The apply thread writes, and any thread reads.</summary>
internal sealed class EntryStats
{
    public long WorkPeak { get; private set; }

    /// <summary>Of one write, script or transaction.</summary>
    public long StepWorkPeak { get; private set; }

    /// <summary>The growth of the write buffer, and the most that a command has held beside it.</summary>
    public long BytesPeak { get; private set; }

    /// <summary>Writes that an entry has left to a later one.</summary>
    public long PostponedWrites { get; set; }

    public void NoteEntry(long work, long bytes)
    {
        WorkPeak = Math.Max(WorkPeak, work);
        BytesPeak = Math.Max(BytesPeak, bytes);
    }

    public void NoteStep(long work)
    {
        if (work > StepWorkPeak)
        {
            StepWorkPeak = work;
        }
    }

    public void Clear() => WorkPeak = StepWorkPeak = BytesPeak = PostponedWrites = 0;
}
