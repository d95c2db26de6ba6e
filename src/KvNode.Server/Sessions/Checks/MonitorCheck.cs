using System.Runtime.CompilerServices;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;

namespace KvNode.Server.Sessions;

/// <summary>Shows each command to the clients that have said MONITOR, in the order in which the commands run. A queued command is shown when its
/// transaction runs, and a script's calls when the script does. Both happen later, on the apply thread. So the client's next command waits for a
/// script or an EXEC, or its line would come before theirs.</summary>
internal sealed class MonitorCheck : RareCheck
{
    public override bool Supervises => true;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Node.Monitors.Any;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        // The words are made beforehand: the buffer that the arguments lie in may be gone after the command.
        var monitors = pass.Services.Node.Monitors;
        if (call.Row is not { } row || monitors.WordsOf(row, call.Args) is not { } words)
        {
            return call.Proceed(ref pass);
        }

        var client = pass.Client;
        var wasOpen = client.Queued.IsOpen;
        var isScript = !wasOpen && row.RunsScript;
        var isLate = isScript || (wasOpen && row is TransactionCommand { Step: TransactionStep.Execute });
        client.Info.Unshown = isLate ? new UnshownCommand(words, isScript) : null;
        var turn = call.Proceed(ref pass);
        if (pass.Session.Held.Wait is not null)
        {
            // The command comes here again.
            client.Info.Unshown = null;
        }
        else if (!isLate && (row is TransactionCommand || !wasOpen || !client.Queued.IsOpen))
        {
            monitors.Show(client.Info, words);
        }

        return isLate ? pass.WaitForReplies(turn) : turn;
    }
}
