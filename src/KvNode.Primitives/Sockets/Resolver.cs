using System.Net;
using System.Net.Sockets;

namespace KvNode.Sockets;

/// <summary>Finds the addresses of a host. .NET's asynchronous lookup blocks a thread of the pool until the name server answers, so each lookup here has its own.</summary>
/// <remarks>Any thread. Callers that ask for the same name share one lookup.</remarks>
public static class Resolver
{
    private const int LookupsMax = 64;

    private static readonly Lock Gate = new();
    private static readonly Dictionary<string, Task<IPAddress[]>> Lookups = new(StringComparer.Ordinal);

    /// <param name="host">A name or an IP address.</param>
    /// <param name="cancellation">Ends the wait. The system's lookup goes on.</param>
    /// <exception cref="SocketException">The name does not resolve, or too many lookups are under way.</exception>
    /// <exception cref="ArgumentException">It is no name.</exception>
    public static async Task<IPAddress[]> FindAsync(string host, CancellationToken cancellation) =>
        IPAddress.TryParse(host, out var address) ? [address] : await LookUpAsync(host).WaitAsync(cancellation);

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
        try
        {
            return Dns.GetHostAddresses(host);
        }
        finally
        {
            lock (Gate)
            {
                _ = Lookups.Remove(host);
            }
        }
    }
}
