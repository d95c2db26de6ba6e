using KvNode.Commands.Table.Replies;

namespace KvNode.Server.Sessions;

/// <summary>Asks the member that gave out a cursor where its walk stands. If nobody knows, the walk begins anew.</summary>
internal static class CursorFetch
{
    /// <param name="word">As the client has sent it.</param>
    public static async ValueTask RunAsync(SessionServices services, byte[] word)
    {
        var cursors = services.Executor.Cursors;
        if (!cursors.IsElsewhere(word, out var cursor))
        {
            return;
        }

        foreach (var member in services.Node.Status.Members)
        {
            if (member.Id != cursors.Node && ScanCursors.IsOf(cursor, member.Id)
                && await services.Engine.AskHostAsync(member.Id, ScanCursors.Ask(cursor)) is { } answer
                && cursors.TryAdopt(cursor, answer))
            {
                return;
            }
        }
    }
}
