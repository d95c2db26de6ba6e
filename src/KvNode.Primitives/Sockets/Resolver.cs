using System.Net;
using System.Net.Sockets;

namespace KvNode.Sockets;

/// <summary>Finds the addresses of a host. .NET's asynchronous lookup blocks a thread of the pool until the name server answers, so each lookup here has its own.</summary>
/// <remarks>
/// <para>Any thread. Callers that ask for the same name share one lookup.</para>
/// <para>With one dead name server each lookup takes 5 s, which is longer than many callers wait. Each retry would begin another lookup, and give up again.
/// So the result of a slow lookup is kept for a while. A later caller still begins a new lookup, and takes the kept result only if that one is late too.
/// A name server that answers promptly is never cached.</para>
/// </remarks>
public static class Resolver
{
    private const int LookupsMax = 64;
    private const int SlowResultsMax = 1024;
    private const int PromptMilliseconds = 100;
    private const int SlowMilliseconds = 500;
    private const int KeepMilliseconds = 30_000;

    private static readonly Lock Gate = new();
    private static readonly Dictionary<string, Task<IPAddress[]>> Lookups = new(StringComparer.Ordinal);
    private static readonly Dictionary<string, (Task<IPAddress[]> Result, long Until)> SlowResults = new(StringComparer.Ordinal);

    /// <param name="host">A name or an IP address.</param>
    /// <param name="cancellation">Ends the wait. The system's lookup goes on.</param>
    /// <exception cref="SocketException">The name does not resolve, or too many lookups are under way.</exception>
    /// <exception cref="ArgumentException">It is no name.</exception>
    public static async Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host, out var address))
        {
            return [address];
        }

        var lookup = LookUpAsync(host);
        await ((Task)lookup).WaitAsync(TimeSpan.FromMilliseconds(PromptMilliseconds), cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (Gate)
        {
            if (!lookup.IsCompleted && SlowResults.TryGetValue(host, out var kept) && Environment.TickCount64 < kept.Until)
            {
                lookup = kept.Result;
            }
        }

        return await lookup.WaitAsync(cancellation);
    }

    private static Task<IPAddress[]> LookUpAsync(string host)
    {
        lock (Gate)
        {
            if (!Lookups.TryGetValue(host, out var lookup))
            {
                Lookups[host] = lookup = Lookups.Count < LookupsMax
                    ? BlockingCall.RunAsync("kv-dns", () => Ask(host))
                    : throw new SocketException((int)SocketError.TryAgain, $"the name server has not answered {LookupsMax} earlier lookups");
            }

            return lookup;
        }
    }

    private static IPAddress[] Ask(string host)
    {
        var began = Environment.TickCount64;
        try
        {
            return Dns.GetHostAddresses(host);
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.TryAgain && Environment.TickCount64 - began >= SlowMilliseconds)
        {
            // Callers tell a timeout from a refusal: the host may well be running.
            throw new SocketException((int)SocketError.TimedOut, "no name server answers");
        }
        finally
        {
            End(host, Environment.TickCount64 - began);
        }
    }

    private static void End(string host, long tookMilliseconds)
    {
        lock (Gate)
        {
            _ = SlowResults.Remove(host);
            if (!Lookups.Remove(host, out var lookup) || tookMilliseconds < SlowMilliseconds)
            {
                return;
            }

            if (SlowResults.Count >= SlowResultsMax)
            {
                SlowResults.Clear();
            }

            // The result must outlast the next lookup, which may be as slow.
            SlowResults[host] = (lookup, Environment.TickCount64 + tookMilliseconds + KeepMilliseconds);
        }
    }
}
