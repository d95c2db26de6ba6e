using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;

namespace KvNode.Commands.Table.Costs;

/// <summary>The budget that the scripts of one transaction share: nothing else runs on a node before the transaction has ended.</summary>
internal sealed class SharedScriptBudget
{
    public ScriptUse Writes { get; } = new();

    /// <summary>A node on which no client waits leaves the reads out, so the writes do not depend on what those use.</summary>
    public ScriptUse Reads { get; } = new();

    /// <summary>A transaction begins.</summary>
    /// <param name="slot">Of its keys, in a shard.</param>
    public void Reset(int? slot)
    {
        Writes.Reset(slot);
        Reads.Reset(slot);
    }
}

/// <summary>The work of scripts.</summary>
internal sealed class ScriptUse
{
    private readonly HashSet<string> _sources = new(StringComparer.Ordinal);
    private long _sourceBytes;

    /// <summary>Steps of the interpreter.</summary>
    public long Steps { get; set; }

    /// <summary>Bytes of stored values that their commands went through.</summary>
    public long Walked { get; set; }

    /// <summary>The transaction's slot, which a script without declared keys has too; null: none yet.</summary>
    public int? Slot { get; set; }

    /// <summary>The error with which a script takes its whole transaction back, as when it must wait for a hand-over of slots; null: none does.</summary>
    public byte[]? Refusal { get; set; }

    public void Reset(int? slot)
    {
        _sources.Clear();
        (_sourceBytes, Steps, Walked, Slot, Refusal) = (0, 0, 0, slot, null);
    }

    /// <summary>The limits of the next script.</summary>
    public ScriptSettings Limit(in ScriptSettings settings) => settings with { StepsMax = Math.Max(0, settings.StepsMax - Steps) };

    /// <summary>Counts a source that is about to be compiled. A node that has compiled it before counts it too: all nodes refuse the same.</summary>
    /// <param name="name">Its SHA-1, to count it once. Null: it is compiled each time.</param>
    /// <param name="reply">The end of the steps counts as a refusal for its client.</param>
    /// <returns>Null, or the error.</returns>
    public byte[]? AddSource(KeyspaceView view, string? name, int bytes, RespWriter reply)
    {
        if (Steps >= ClusterSettings.In(view).ForScripts.StepsMax)
        {
            ClientInfo.Behind(reply)?.CountRefusal();
            return "ERR script used more than its budget of steps (the setting script-steps)"u8.ToArray();
        }

        if (name is not null && _sources.Contains(name))
        {
            return null;
        }

        if (_sourceBytes + bytes > CommandLimits.TransactionSourceBytesMax)
        {
            return RespError.Compose("ERR the scripts of a transaction have at most "u8, CommandLimits.TransactionSourceBytesMax, " bytes together"u8);
        }

        _sourceBytes += bytes;
        _ = name is not null && _sources.Add(name);
        return null;
    }
}
