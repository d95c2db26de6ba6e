using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using static KvNode.Server.Front.ChannelWords;

namespace KvNode.Server.Front;

// Each type here writes and reads the reply of one or two ChannelCommands. All forms are ON THE WIRE, and in RESP2 or RESP3 as the channel is.

/// <summary>The reply of FRONT.WATCH and FRONT.CHECK: the served slots as <see cref="SlotTexts"/> has them, or null if the probe has seen a change.</summary>
internal static class ProbeReply
{
    /// <param name="table">Null: something has changed.</param>
    public static void Write(RespWriter reply, SlotTable? table) => reply.BulkOrNull(table is not null, table is null ? [] : SlotTexts.TextOf(table));

    public static bool IsUnchanged(ReadOnlySpan<byte> reply) => IsString(reply);

    /// <inheritdoc cref="SlotTexts.Parse" path="/param"/>
    /// <returns>Null: something has changed, or there is no such reply.</returns>
    public static SlotSet? Read(ReadOnlySpan<byte> reply, SpreadRule rule) => IsUnchanged(reply) ? SlotTexts.Parse(new ReplyReader(reply).ReadText(), rule) : null;
}

/// <summary>The place at which a SCAN goes on. The reply of FRONT.TELL and FRONT.CURSOR: <c>[ key, progress ]</c>, or null if there is none.</summary>
/// <param name="Key">The first one that the scan has not seen.</param>
internal sealed record ScanPosition(byte[] Key, ScanProgress Progress)
{
    public static void Write(RespWriter reply, ScanPosition? position) => WriteStrings(reply, position is null ? null : [position.Key, position.Progress.Encode()]);

    public static ScanPosition? Read(ReadOnlySpan<byte> reply) =>
        ReplyReader.StringsIn(reply) is [var key, var progress] ? new ScanPosition(key, ScanProgress.Read(progress)) : null;

    public bool IsAfter(ReadOnlySpan<byte> key) => Key.AsSpan().SequenceCompareTo(key) > 0;
}

/// <summary>The reply of FRONT.SCRIPT: the source, or null.</summary>
internal static class SourceReply
{
    public static void Write(RespWriter reply, bool isFound, ReadOnlySpan<byte> source) => reply.BulkOrNull(isFound, source);

    public static byte[]? Read(byte[]? reply) => IsString(reply) ? new ReplyReader(reply).ReadText().ToArray() : null;
}

/// <summary>A user, a setting, or all functions. The reply of FRONT.STATE: <c>[ name, value, ... ]</c>.</summary>
internal readonly record struct StateItem(string Name, byte[] Value)
{
    public static void Write(RespWriter reply, IEnumerable<StateItem> items) => WriteStrings(reply, [.. items.SelectMany(static item => (byte[][])[Of(item.Name), item.Value])]);

    /// <returns>The values by name, with one character for each byte.</returns>
    public static Dictionary<string, string> Read(ReadOnlySpan<byte> reply) =>
        ReplyReader.StringsIn(reply)!.Select(Encoding.Latin1.GetString).Chunk(2).ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);
}

/// <summary>One line of INFO keyspace. The reply of FRONT.COUNTS: <c>[ database, keys, expiring, average TTL, timed, ... ]</c>.</summary>
internal readonly record struct DatabaseCounts(int Database, KeyspaceCounts Counts)
{
    private const int Fields = 5;

    public static void Write(RespWriter reply, IEnumerable<DatabaseCounts> databases)
    {
        var numbers = databases.SelectMany(static line => (long[])[line.Database, line.Counts.Keys, line.Counts.Expiring, line.Counts.AverageTtlMs, line.Counts.Timed]);
        WriteStrings(reply, [.. numbers.Select(static number => Of((ulong)number))]);
    }

    public static DatabaseCounts[] Read(ReadOnlySpan<byte> reply)
    {
        var lines = ReplyReader.StringsIn(reply)!.Select(static word => (long)NumberIn(word)).Chunk(Fields);
        return [.. lines.Select(static line => new DatabaseCounts((int)line[0], new KeyspaceCounts(Keys: line[1], Expiring: line[2], AverageTtlMs: line[3], Timed: line[4])))];
    }
}

/// <summary>The reply of FRONT.NAMESPACES: <c>[ name, keys, bytes, maxmemory, evicted keys, refused writes, 1 while it counts or else 0, ... ]</c>.</summary>
internal static class NamespacesReply
{
    private const int Fields = 7;

    public static void Write(RespWriter reply, IEnumerable<NamespaceLine> lines) => WriteStrings(reply, [.. lines.SelectMany(static line =>
        ((long[])[line.Keys, line.Bytes, line.MaxMemoryBytes, line.EvictedKeys, line.RefusedWrites, line.IsCounting ? 1 : 0])
        .Select(static number => Of((ulong)number)).Prepend(Of(line.Name)))]);

    public static NamespaceLine[] Read(ReadOnlySpan<byte> reply) => [.. (ReplyReader.StringsIn(reply) ?? []).Chunk(Fields).Select(static words =>
    {
        var numbers = Array.ConvertAll(words[1..], static word => (long)NumberIn(word));
        return new NamespaceLine(Encoding.ASCII.GetString(words[0]), numbers[0], numbers[1], numbers[2], Policy: "", numbers[3], numbers[4], IsCounting: numbers[5] != 0);
    })];
}

/// <summary>The reply of FRONT.OUTCOMES: <c>[ 1 if the list is complete or else 0, offset, reply, ... ]</c>, with a pair for each write that has run.</summary>
internal static class OutcomesReply
{
    public static void Write(RespWriter reply, ChannelOutcomes outcomes) =>
        WriteStrings(reply, [Of(outcomes.IsComplete ? 1UL : 0), .. outcomes.Replies.SelectMany(static write => (byte[][])[Of((ulong)write.Key), write.Value])]);

    public static ChannelOutcomes Read(ReadOnlySpan<byte> reply)
    {
        var words = ReplyReader.StringsIn(reply)!;
        var replies = words.Skip(1).Chunk(2).ToDictionary(static pair => (long)NumberIn(pair[0]), static pair => pair[1]);
        return new ChannelOutcomes(replies, IsComplete: NumberIn(words[0]) == 1);
    }
}

/// <summary>The reply of FRONT.MARK: the position of a message, as an integer.</summary>
internal static class MarkReply
{
    public static void Write(RespWriter reply, ulong position) => reply.Integer((long)position);

    /// <returns>Null: it is an error.</returns>
    public static ulong? Read(ReadOnlySpan<byte> reply) => reply[0] == ':' ? NumberIn(new ReplyReader(reply).ReadText()) : null;
}

/// <summary>The messages that a subscriber has missed. The reply of FRONT.MISSED: <c>[ end, position, push, ... ]</c>, or null if some are not kept.</summary>
/// <param name="End">The position at which the list ends.</param>
/// <param name="Messages">A message comes once for each subscription that matches it.</param>
internal sealed record MissedList(ulong End, List<(ulong Position, byte[] Push)> Messages)
{
    public static void Write(RespWriter reply, MissedList? list) =>
        WriteStrings(reply, list is null ? null : [Of(list.End), .. list.Messages.SelectMany(static message => (byte[][])[Of(message.Position), message.Push])]);

    public static MissedList? Read(ReadOnlySpan<byte> reply) =>
        ReplyReader.StringsIn(reply) is [var end, .. var rest] ? new MissedList(NumberIn(end), [.. rest.Chunk(2).Select(static pair => (NumberIn(pair[0]), pair[1]))]) : null;
}
