using KvNode.Commands.Table.Replies;

namespace KvNode.Server.Sessions;

/// <summary>Asks the member that gave out a cursor where its walk stands. If nobody knows, the walk begins anew.</summary>
internal static class CursorFetch
{
    /// <summary>This node does not know the cursor, and another member may have given it out.</summary>
    /// <param name="word">As the client has sent it.</param>
    public static bool IsNeeded(SessionServices services, ReadOnlySpan<byte> word) =>
        services.Executor.Cursors.IsUnknown(word, out var cursor) && PossibleOwners(services, cursor).Count > 0;

    /// <param name="word">As the client has sent it.</param>
    public static async ValueTask RunAsync(SessionServices services, byte[] word)
    {
        var cursors = services.Executor.Cursors;
        if (!cursors.IsUnknown(word, out var cursor))
        {
            return;
        }

        foreach (var member in PossibleOwners(services, cursor))
        {
            if (await services.Engine.AskHostAsync(member, ScanCursors.Ask(cursor)) is { } answer && cursors.TryAdopt(cursor, answer))
            {
                return;
            }
        }
    }

    private static List<ulong> PossibleOwners(SessionServices services, ulong cursor)
    {
        var owners = new List<ulong>();
        foreach (var member in services.Node.Status.Members)
        {
            if (member.Id != services.Executor.Cursors.Node && ScanCursors.IsOf(cursor, member.Id))
            {
                owners.Add(member.Id);
            }
        }

        return owners;
    }
}
