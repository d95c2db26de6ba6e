using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>How XREAD and XREADGROUP wait for entries.</summary>
internal static class StreamWaits
{
    // More clients than this do not run at once for the entries of one stream.
    private const int EntriesMax = 100;

    /// <summary>Each client gets the entries behind its own id.</summary>
    public static WaitRule Reads { get; } = new(StreamType.Tag, static (args, out time) => TryReadTime(args, isGroup: false, out time), CountEntries)
    {
        IsForAll = true,
        Fix = FixIds,
    };

    /// <summary>Each entry goes to one client of a group.</summary>
    public static WaitRule Deliveries { get; } = new(StreamType.Tag, static (args, out time) => TryReadTime(args, isGroup: true, out time), CountDeliveries)
    {
        TriesFirst = true,
        Queue = static args => Convert.ToHexString(args[Find(args).Group]),
    };

    private static bool TryReadTime(CommandArgs args, bool isGroup, out long milliseconds)
    {
        using var nobody = new RespWriter();
        var isRight = StreamReadRequest.TryRead(args, nobody, isGroup, out var request);
        milliseconds = request.BlockMs;
        return isRight && milliseconds >= 0;
    }

    private static long CountEntries(KeyspaceView view, ReadOnlySpan<byte> key, byte[][] args)
    {
        var (_, keys) = Find(args);
        var streams = (args.Length - keys) / 2;
        using var stream = view.Stream(key);
        for (var i = keys; i < keys + streams; i++)
        {
            if (key.SequenceEqual(args[i]) && StreamIds.TryParse(args[i + streams], missing: 0, out var id) && id < stream.LastId
                && Count(stream.Scan(id.Next, StreamId.Last), most: 1) > 0)
            {
                return 1;
            }
        }

        return 0;
    }

    /// <summary>Without the group the command has an error to answer.</summary>
    private static long CountDeliveries(KeyspaceView view, ReadOnlySpan<byte> key, byte[][] args)
    {
        using var stream = view.Stream(key);
        return !stream.TryGetGroup(args[Find(args).Group], out var group) ? 1
            : group.LastId < stream.LastId ? Count(stream.Scan(group.LastId.Next, StreamId.Last), EntriesMax)
            : 0;
    }

    private static int Count(StreamCursor entries, int most)
    {
        using (entries)
        {
            var count = 0;
            while (count < most && entries.MoveNext())
            {
                count++;
            }

            return count;
        }
    }

    /// <summary>The id <c>$</c> means the last entry at the moment when the command came.</summary>
    private static byte[][] FixIds(byte[][] args, KeyspaceView view)
    {
        var (_, keys) = Find(args);
        var streams = (args.Length - keys) / 2;
        byte[][] words = [.. args];
        Span<byte> text = stackalloc byte[StreamIds.TextBytesMax];
        for (var i = keys; i < keys + streams; i++)
        {
            using var stream = view.Stream(args[i]);
            if (args[i + streams] is [(byte)'$'] && !stream.IsWrongType)
            {
                words[i + streams] = text[..StreamIds.Format(text, stream.LastId)].ToArray();
            }
        }

        return words;
    }

    /// <summary>The places of the group's name and of the first key. The arguments are right: the command has run.</summary>
    private static (int Group, int Keys) Find(byte[][] args)
    {
        var group = 0;
        var at = 1;
        while (!Ascii.EqualsIgnoreCase(args[at], "STREAMS"u8))
        {
            var isGroup = Ascii.EqualsIgnoreCase(args[at], "GROUP"u8);
            group = isGroup ? at + 1 : group;
            at += isGroup ? 3 : Ascii.EqualsIgnoreCase(args[at], "NOACK"u8) ? 1 : 2;
        }

        return (group, at + 1);
    }
}
