using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Interrupts a read on a socket loop that turns out long, whatever its estimate was. It runs again as a <see cref="SlowRead"/>.</summary>
internal sealed class PromptQuota : ReadQuota
{
    [ThreadStatic]
    private static PromptQuota? t_quota;

    private long _work;

    /// <param name="view">Earlier reads of the pass may have used it.</param>
    public static Scope Begin(KeyspaceView view)
    {
        view.Meter.EndCommand();
        var quota = t_quota ??= new PromptQuota();
        quota._work = 0;
        return Enter(quota);
    }

    public override void Spend(long work)
    {
        _work += work;
        if (_work > Limits.PromptWorkMax)
        {
            throw new ReadInterruptedException();
        }
    }

    public override void Hold(ReadMemory part, long bytes)
    {
        if (bytes > Limits.PromptMemoryBytesMax)
        {
            throw new ReadInterruptedException();
        }
    }
}
