using KvNode.Storage;

namespace KvNode.Commands.Scripting;

/// <summary>Counts the stored scripts for INFO. That takes a walk, so a count of very many serves for some seconds. Any thread.</summary>
internal sealed class ScriptTotals
{
    private volatile Counted _last = new(0, 0, 0);

    public (long Count, long SourceBytes) In(KeyspaceView view)
    {
        var (last, nowMs) = (_last, Environment.TickCount64);
        if (last.Count <= CommandLimits.PromptScriptsMax || nowMs - last.AtMs >= CommandLimits.ScriptTotalsMilliseconds)
        {
            var (count, bytes) = ScriptStore.Totals(view);
            _last = last = new Counted(count, bytes, nowMs);
        }

        return (last.Count, last.SourceBytes);
    }

    private sealed record Counted(long Count, long SourceBytes, long AtMs);
}
