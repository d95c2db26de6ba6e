using System.Globalization;
using System.Security.Cryptography;

namespace KvNode.Server.Http;

/// <summary>Lets a request run at most once, however often it arrives. Any thread.</summary>
/// <remarks>A browser sends a POST again by itself if its connection breaks before the reply, and no script can see or prevent that. So the web UI first gets
/// a ticket from some node, and sends it with the write. Only the process that has issued the ticket accepts it, and only once. A balancer may send
/// the repeat to another node, which cannot know whether the write has run, and so runs nothing. This needs no leader and no log entry.
/// <code>
/// KvNode-Ticket in the request     in the response
/// new                              a ticket; the request runs
/// a ticket                         accepted: the request runs
///                                  spent, with status 409: an earlier copy may have run
///                                  foreign, with status 409: another process has issued it
/// </code></remarks>
internal sealed class RequestTickets
{
    private const string Header = "KvNode-Ticket";

    private readonly string _issuer = RandomNumberGenerator.GetHexString(32, lowercase: true) + "-";

    // Each ticket that is still valid, at its number modulo the length. A ticket that a later one displaces counts as spent.
    private readonly long[] _valid = new long[Limits.HttpTicketsMax];
    private long _issued;

    /// <summary>Writes the header of the response.</summary>
    /// <returns>Why the request must not run; null: it may.</returns>
    public string? Refusal(HttpContext context)
    {
        var (ticket, headers) = (context.Request.Headers[Header].ToString(), context.Response.Headers);
        if (ticket.Length == 0)
        {
            return null;
        }

        if (ticket == "new")
        {
            headers[Header] = Issue();
            return null;
        }

        if (!ticket.StartsWith(_issuer, StringComparison.Ordinal))
        {
            // A balancer of TCP chooses a node only for a new connection.
            headers.Connection = "close";
            headers[Header] = "foreign";
            return "the request's ticket is of another node, or from before a restart";
        }

        var isAccepted = TryRedeem(ticket.AsSpan(_issuer.Length));
        headers[Header] = isAccepted ? "accepted" : "spent";
        return isAccepted ? null : "the request's ticket is spent, so this copy of it was not run";
    }

    private string Issue()
    {
        var number = Interlocked.Increment(ref _issued);
        _ = Interlocked.Exchange(ref _valid[number % _valid.Length], number);
        return _issuer + number.ToString(CultureInfo.InvariantCulture);
    }

    private bool TryRedeem(ReadOnlySpan<char> digits) =>
        long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0
        && Interlocked.CompareExchange(ref _valid[number % _valid.Length], 0, number) == number;
}
