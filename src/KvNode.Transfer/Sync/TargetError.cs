namespace KvNode.Transfer.Sync;

/// <summary>The right reaction to an error of a target.</summary>
internal enum TargetErrorKind
{
    /// <summary>The target cannot do this.</summary>
    Refusal,

    /// <summary>The same will work in a moment. Only the checkpoint tells whether it has worked already.</summary>
    Later,

    /// <summary>Another server takes writes.</summary>
    Elsewhere,

    /// <summary>Somebody has to change the target.</summary>
    Final,
}

/// <summary>An error of a target.</summary>
internal static class TargetError
{
    private const string Reason = "because of: ";

    private static readonly string[] OfValue = ["WRONGTYPE", "NOGROUP", "BUSYGROUP", "ERR no such key",
        "ERR index out of range", "ERR The ID specified in X", "ERR The XGROUP subcommand requires"];

    /// <summary>The command would work if its key had another value.</summary>
    public static bool IsOfValue(string text) => Array.Exists(OfValue, start => text.StartsWith(start, StringComparison.Ordinal));

    public static TargetErrorKind KindOf(string text) => CodeOf(text) switch
    {
        "LOADING" or "MASTERDOWN" or "CLUSTERDOWN" or "TRYAGAIN" or "BUSY" or "NOREPLICAS" or "UNKNOWN" or "SHARDDOWN" or "RETRY" => TargetErrorKind.Later,
        "READONLY" or "MOVED" or "ASK" or "TRY" => TargetErrorKind.Elsewhere,
        "OOM" or "MISCONF" or "NOAUTH" or "NOPERM" or "WRONGPASS" => TargetErrorKind.Final,
        _ => TargetErrorKind.Refusal,
    };

    /// <summary>The error in a refusal of EXEC, if it names one.</summary>
    public static string CauseOf(string text)
    {
        var at = text.IndexOf(Reason, StringComparison.Ordinal);
        return at < 0 ? text : text[(at + Reason.Length)..];
    }

    private static string CodeOf(string text) => text.Split(' ', 2)[0];
}

/// <summary>The target has deleted a key by its clock that the source then let live on. That happens when a sync goes on after a pause.</summary>
internal sealed class KeyExpiredException() : Exception("a key that lives on at the source may have expired at the target meanwhile, so all keys are copied anew");

/// <summary>The target has another checkpoint than the one that was written last: it was emptied, or it is a replica that had not got all.</summary>
internal sealed class CheckpointLostException() : IOException("the target has lost what was written last");

/// <summary>The target has answered, and another attempt will succeed: it is loading, or it has named its new master.</summary>
internal sealed class TargetBusyException(string message) : IOException(message);
