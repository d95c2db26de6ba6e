using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>A command of a log entry has met a defect of the program. No node may go on without the command by itself: another version of the
/// program may execute it, and then their states would differ. So a person has to decide it for all nodes.</summary>
internal sealed class EntryFailedException(EntryId entry, Exception defect)
    : Exception($"a command in entry {entry} of the log cannot be executed. If all nodes end here, start all of them with --skip-entry {entry}: "
        + "they then leave out what this entry writes, which nobody has confirmed to a client", defect)
{
    public EntryId Entry { get; } = entry;

    /// <summary>The exception says that the program is wrong, and neither the disk nor the machine.</summary>
    public static bool IsDefect(Exception e) => e is IndexOutOfRangeException or NullReferenceException or ArgumentException or ArithmeticException
        or InvalidCastException or FormatException or KeyNotFoundException or InvariantException
        or InvalidOperationException and not ObjectDisposedException;
}
