using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Estimates the work of paths from their text and the length of the document. It paces a write and chooses a read's thread, and decides no result.</summary>
internal static class JsonCost
{
    // A document may still be on its way to the log.
    private const int DocumentBytesMin = 256;
    private const int PathBytesPerPass = 4;
    private const int PassesPerDescent = 32;

    public static long OfOnePath(CommandArgs args, KeyspaceView view) => args.Raw.Length + Of(view, args[1], JsonRows.PathOf(args));

    /// <summary>The options of JSON.GET count as paths, because each value may repeat them.</summary>
    public static long OfPaths(CommandArgs args, KeyspaceView view)
    {
        var cost = OfOnePath(args, view);
        for (var i = 3; i < args.Count; i++)
        {
            cost += Of(view, args[1], args[i]);
        }

        return cost;
    }

    public static long OfKeys(CommandArgs args, KeyspaceView view)
    {
        var cost = 0L;
        for (var i = 1; i < args.Count - 1 && cost < CommandLimits.WriteCostMax; i++)
        {
            cost += Of(view, args[i], args[^1]);
        }

        return cost;
    }

    public static long OfTriples(CommandArgs args, KeyspaceView view)
    {
        long cost = args.Raw.Length;
        for (var i = 1; i < args.Count - 1; i += 3)
        {
            cost += Of(view, args[i], args[i + 1]);
        }

        return cost;
    }

    /// <summary>Each union may double the matches, and a <c>$</c> in a filter may compare the document once for each value.</summary>
    private static long Of(KeyspaceView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> path)
    {
        var (_, bytes) = view.SampleItems(key, 1);
        bytes = Math.Max(bytes, DocumentBytesMin);
        var cost = bytes * (1 + (path.Length / PathBytesPerPass));
        for (var i = 1; i < path.Length && cost < CommandLimits.WriteCostMax; i++)
        {
            cost *= (char)path[i] switch { ',' => 2, '$' => bytes, '.' when path[i - 1] == '.' => PassesPerDescent, _ => 1 };
        }

        return Math.Min(cost, CommandLimits.WriteCostMax);
    }
}
