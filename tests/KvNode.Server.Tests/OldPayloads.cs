using KvNode.Commands;
using KvNode.Server.Execution;

namespace KvNode.Server.Tests;

/// <summary>Encodes batches as earlier releases did. No node writes these forms any more, but old logs and archives have them.</summary>
internal static class OldPayloads
{
    /// <summary>Level 1 names no users. Levels 2 and 3 name them without their logins, and pace no batch.</summary>
    /// <param name="payload">Of a closed <see cref="CommandBatch"/>.</param>
    public static ReadOnlyMemory<byte> AtLevel(ReadOnlyMemory<byte> payload, int level)
    {
        if (level >= ClusterLevel.Fourth || payload.IsEmpty || EntryHeader.Read(payload.Span) is not { HasUsers: true } header)
        {
            return payload;
        }

        var users = new BatchUsers();
        foreach (var (command, user) in BatchUsers.Read(payload.Span, header).Index())
        {
            users.Note(command, user.Name, LoginState.Confirmed);
        }

        var hasUsers = level >= ClusterLevel.Second;
        var trailer = new byte[users.TrailerBytesMax];
        var trailerBytes = hasUsers ? users.WriteTrailer(trailer, hasLogins: false) : 0;
        byte[] old = [.. payload.Span[..^BatchUsers.MeasureTrailer(payload.Span)], .. trailer.AsSpan(0, trailerBytes)];
        new EntryHeader(header.Count, header.IsLong) { HasUsers = hasUsers, RepeatsWrites = header.RepeatsWrites }.Write(old);
        return old;
    }
}
