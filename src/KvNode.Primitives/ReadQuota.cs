namespace KvNode;

/// <summary>The parts of a read's memory. Each has its own count, and the read needs their sum.</summary>
public enum ReadMemory
{
    /// <summary>Members, matches and texts that a command gathers.</summary>
    Gathered,

    /// <summary>One array for a moment, such as the copy of a string.</summary>
    Scratch,
    Query,
    Script,
    Reply,
}

/// <summary>The work and the memory that the read on this thread may take now. The code that does the work reports to it, so no estimate is needed.</summary>
/// <remarks>It never decides a result: an interrupted read runs again when it is its turn. No write has one.</remarks>
public abstract class ReadQuota
{
    /// <summary>Less memory is not worth a report.</summary>
    public const int ReportedBytesMin = 128 * 1024;

    [field: ThreadStatic]
    public static ReadQuota? Current { get; private set; }

    /// <summary>Until the result is disposed, this thread reports to the quota.</summary>
    /// <param name="quota">Null: nothing interrupts the thread.</param>
    public static Scope Enter(ReadQuota? quota)
    {
        var scope = new Scope(Current);
        Current = quota;
        return scope;
    }

    /// <summary>Calls <see cref="Hold"/> of this thread's quota, if it has one.</summary>
    public static void Report(ReadMemory part, long bytes)
    {
        if (bytes >= ReportedBytesMin)
        {
            Current?.Hold(part, bytes);
        }
    }

    /// <summary>Counts work, in the units of the store's meter.</summary>
    /// <exception cref="ReadInterruptedException">The read must end here.</exception>
    public abstract void Spend(long work);

    /// <summary>A part is about to have so many bytes in all.</summary>
    /// <inheritdoc cref="Spend"/>
    public abstract void Hold(ReadMemory part, long bytes);

    public readonly ref struct Scope(ReadQuota? before)
    {
        public void Dispose() => Current = before;
    }
}

/// <summary>A read must wait for its turn, or its client has left. Only the code that has entered the <see cref="ReadQuota"/> catches it.</summary>
public sealed class ReadInterruptedException() : Exception("a read is interrupted");
