namespace KvNode.Server.Health;

/// <summary>Lets one member go back to its old store when all voters await a repair, and so nobody could ever send a snapshot.</summary>
/// <remarks>
/// <para>One DEL of three keys stops three members if each has another of these keys rotten. A member must not skip the damage as a single node does,
/// because its state might then differ from the others'. But here the others have given up their stores, and will copy this one. So up to the entries
/// that are committed by then, a write may delete or replace a damaged key. A write that needs the damaged value stops the member again, because another
/// member may have acknowledged it. The next voter then tries its store.</para>
/// <para>PERSISTED in the file <c>fallback</c>: that index, and the time of the <see cref="RepairMark"/> that the member has given up. Any thread.</para>
/// </remarks>
internal sealed class Fallback
{
    private readonly NumberFile _file;
    private readonly ulong _markMs;
    private ulong _index;

    public Fallback(string dataDirectory)
    {
        _file = new NumberFile(dataDirectory, DataFiles.Fallback);
        (_index, _markMs) = _file.Read();
    }

    /// <summary>The last entry that may replace damaged keys; 0: the node does not fall back.</summary>
    public ulong Index => Volatile.Read(ref _index);

    /// <summary>A store that differs is known to be wrong. A later mark than the file's means that the old store has failed again.</summary>
    public bool IsPossibleAfter(RepairMark mark) => mark.Cause == RepairCause.Damage && (Index == 0 || _markMs == (ulong)mark.UnixMs);

    /// <summary>The fallback takes effect at the next start without the mark.</summary>
    public void Begin(RepairMark mark, ulong index) => _file.Write(index, (ulong)mark.UnixMs);

    /// <summary>The store has these entries durably, from the log or from a snapshot.</summary>
    public void End()
    {
        _file.Delete();
        Volatile.Write(ref _index, 0);
    }
}

/// <summary>ON THE WIRE: a member's part in the <see cref="Fallback"/>.</summary>
internal enum FallbackState : byte
{
    None = 0,

    /// <summary>The member awaits a repair, and has not tried its old store yet.</summary>
    Possible = 1,

    Running = 2,
}
