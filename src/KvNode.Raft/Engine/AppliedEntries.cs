using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>Gives entries that were read from the log the form in which this node has applied them. See <see cref="IReplicatedStateMachine.AsApplied"/>.</summary>
internal static class AppliedEntries
{
    /// <returns>The same list.</returns>
    public static List<LogEntry> Amend(List<LogEntry> entries, IReplicatedStateMachine machine)
    {
        for (var i = 0; i < entries.Count; i++)
        {
            if (entries[i].Kind == EntryKind.Normal && Amend(entries[i], machine) is { } payload)
            {
                entries[i] = entries[i] with { Payload = payload };
            }
        }

        return entries;
    }

    /// <returns>Null: the entry was applied as it is.</returns>
    private static ReadOnlyMemory<byte>? Amend(in LogEntry entry, IReplicatedStateMachine machine)
    {
        var rest = entry.Payload;
        _ = EntryStamp.Read(ref rest);
        byte[]? amended = null;
        var length = entry.Payload.Length - rest.Length;
        for (var number = 0; EntryPart.TryRead(ref rest, out var part); number++)
        {
            var applied = part with { Payload = machine.AsApplied(entry.Id, number, part.Payload) };
            if (applied.Payload.Length != part.Payload.Length)
            {
                amended ??= entry.Payload.ToArray();
            }

            length += amended is null ? part.EncodedBytes : applied.Encode(amended.AsSpan(length));
        }

        return amended?.AsMemory(0, length);
    }
}
