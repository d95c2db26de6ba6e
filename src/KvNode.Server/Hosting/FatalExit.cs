using System.Diagnostics.CodeAnalysis;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>
/// Ends the process at once when the engine or the store cannot go on: a failed sync, a damaged file, a broken
/// invariant. Nothing is acknowledged after that.
/// </summary>
/// <param name="ordersRepair">See <see cref="NewHandler"/>.</param>
internal sealed class FatalExit(Func<Exception, bool>? ordersRepair = null, Action? restart = null)
{
    // Standard error may be a pipe that nobody reads; the node ends all the same.
    private const int MessageMillisecondsMax = 500;

    private int _ended;

    /// <summary>The handler of fatal errors for the current node. That of a guest returns.</summary>
    /// <param name="ordersRepair">True: the next start repairs the cause, so the program starts again in the place of an exit.</param>
    /// <param name="restart">Starts the program again, and returns only if that fails.</param>
    public static Action<Exception> NewHandler(Func<Exception, bool>? ordersRepair = null, Action? restart = null) =>
        NodeScope.Current.IsGuest ? NodeScope.Current.Fail : new FatalExit(ordersRepair, restart).End;

    /// <summary>Any thread; does not return.</summary>
    [DoesNotReturn]
    public void End(Exception cause)
    {
        if (Interlocked.Exchange(ref _ended, 1) == 1)
        {
            // Another thread is ending the process already.
            Thread.Sleep(Timeout.Infinite);
        }

        var exitCode = CodeOf(cause);
        if (ordersRepair?.Invoke(cause) == true)
        {
            RestartToRepair(StoreDamage.FindingOf(cause), exitCode);
        }

        Say(Journal.WithPriority(LogLevel.Critical, Text(cause, exitCode)));
        Libc.ExitNow(exitCode);
    }

    [DoesNotReturn]
    private void RestartToRepair(string finding, int exitCode)
    {
        if (OwnProgram.CanRestart && restart is not null)
        {
            Say(Journal.WithPriority(LogLevel.Error, $"kvnode: {finding}. The node restarts, and repairs the store from another member"));
            restart();
        }

        Say(Journal.WithPriority(LogLevel.Critical, $"kvnode: fatal: {finding}. Start the node again, and it repairs the store from another member (exit code {exitCode})"));
        Libc.ExitNow(exitCode);
    }

    private static void Say(string text)
    {
        var message = new Thread(() => Console.Error.WriteLine(text))
        {
            IsBackground = true,
            Name = "fatal",
        };
        try
        {
            message.Start();
            message.Join(MessageMillisecondsMax);
        }
        catch (Exception e) when (e is OutOfMemoryException or ThreadStartException)
        {
            // There is no memory for a thread's stack.
            Console.Error.WriteLine(text);
        }
    }

    /// <summary>A running node meets an I/O error only where data is written or synced: all that it covered is in doubt. Damaged
    /// files are an I/O error too, but they say so themselves.</summary>
    internal static int CodeOf(Exception cause) =>
        Failure.Of(cause).ExitCode is var code && cause is IOException and not FilesLostException && code != ExitCodes.BadData ? ExitCodes.SyncFailed : code;

    /// <summary>The text for an ending, with the stack only where it helps: a refusal by the cluster or wrong data on
    /// disk needs none.</summary>
    internal static string Text(Exception cause, int exitCode) =>
        $"kvnode: fatal: {(cause is OutOfMemoryException ? Failure.Of(cause).Message : cause.Message)}{Remedy.For(cause.Message, cause)} (exit code {exitCode})"
        + (exitCode is ExitCodes.JoinRefused or ExitCodes.Removed or ExitCodes.BadData or ExitCodes.NoInput ? "" : $"\n{cause}");
}
