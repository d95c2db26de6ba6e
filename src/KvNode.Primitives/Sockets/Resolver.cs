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
    private static readonly Dictionary<Question, Task<IPAddress[]>> Lookups = [];
    private static readonly Dictionary<Question, (Task<IPAddress[]> Result, long Until)> SlowResults = [];

    /// <param name="host">A name or an IP address.</param>
    /// <param name="cancellation">Ends the wait. The system's lookup goes on.</param>
    /// <exception cref="SocketException">The name does not resolve, or too many lookups are under way.</exception>
    /// <exception cref="ArgumentException">It is no name.</exception>
    public static async Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation) =>
        IPAddress.TryParse(host, out var address) ? [address] : await FindAsync(new Question(host, AddressFamily.Unspecified), cancellation);

    /// <summary>The name service says that the name has neither an IPv4 nor an IPv6 address.</summary>
    /// <remarks>An ordinary lookup cannot tell that. It asks for both kinds at once, and glibc reports "no such name" if one answer is empty and the other is SERVFAIL.</remarks>
    public static async Task<bool> IsUnknownAsync(string host, CancellationToken cancellation)
    {
        return await LacksAsync(AddressFamily.InterNetwork) && await LacksAsync(AddressFamily.InterNetworkV6);

        async Task<bool> LacksAsync(AddressFamily family)
        {
            try
            {
                return await FindAsync(new Question(host, family), cancellation) is [];
            }
            catch (SocketException e)
            {
                return e.SocketErrorCode == SocketError.HostNotFound;
            }
        }
    }

    private static async Task<IPAddress[]> FindAsync(Question question, CancellationToken cancellation)
    {
        var lookup = LookUpAsync(question);
        await ((Task)lookup).WaitAsync(TimeSpan.FromMilliseconds(PromptMilliseconds), cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (Gate)
        {
            if (!lookup.IsCompleted && SlowResults.TryGetValue(question, out var kept) && Environment.TickCount64 < kept.Until)
            {
                lookup = kept.Result;
            }
        }

        return await lookup.WaitAsync(cancellation);
    }

    private static Task<IPAddress[]> LookUpAsync(Question question)
    {
        lock (Gate)
        {
            if (!Lookups.TryGetValue(question, out var lookup))
            {
                Lookups[question] = lookup = Lookups.Count < LookupsMax
                    ? BlockingCall.RunAsync("kv-dns", () => Ask(question))
                    : throw new SocketException((int)SocketError.TryAgain, $"the name server has not answered {LookupsMax} earlier lookups");
            }

            return lookup;
        }
    }

    private static IPAddress[] Ask(Question question)
    {
        var began = Environment.TickCount64;
        try
        {
            return Dns.GetHostAddresses(question.Host, question.Family);
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.TryAgain && Environment.TickCount64 - began >= SlowMilliseconds)
        {
            throw new SocketException((int)SocketError.TimedOut, "no name server answers");
        }
        finally
        {
            End(question, Environment.TickCount64 - began);
        }
    }

    private static void End(Question question, long tookMilliseconds)
    {
        lock (Gate)
        {
            _ = SlowResults.Remove(question);
            if (!Lookups.Remove(question, out var lookup) || tookMilliseconds < SlowMilliseconds)
            {
                return;
            }

            if (SlowResults.Count >= SlowResultsMax)
            {
                SlowResults.Clear();
            }

            // The result must outlast the next lookup, which may be as slow.
            SlowResults[question] = (lookup, Environment.TickCount64 + tookMilliseconds + KeepMilliseconds);
        }
    }

    private sealed record Question(string Host, AddressFamily Family);
}
