using System.Buffers;
using System.Collections.Frozen;
using System.Net;

namespace KvNode.Server.Http;

/// <summary>
/// Tells requests that a web page of somebody else makes. A browser on this machine reaches the node, and would bring it the commands of
/// any page that is open in it.
/// </summary>
/// <param name="hosts">Names of this server, without a port.</param>
/// <param name="origins">Web sites whose pages may use the node, such as <c>https://app.example</c>; <c>*</c> is all.</param>
internal sealed class TrustedNames(IEnumerable<string> hosts, IEnumerable<string> origins)
{
    // Their User-Agent begins with "Mozilla/", and they are no browsers: PowerShell, and the HTTP clients of VBA and Delphi.
    private static readonly SearchValues<string> Programs = SearchValues.Create(["PowerShell/", "WinHttp", "Indy Library"], StringComparison.Ordinal);

    // Every browser names one of these.
    private static readonly SearchValues<string> Engines = SearchValues.Create(["Gecko", "WebKit", "MSIE", "Trident"], StringComparison.Ordinal);

    private readonly FrozenSet<string> _hosts = hosts.Append("localhost").ToFrozenSet(StringComparer.OrdinalIgnoreCase);
    private readonly FrozenSet<string> _origins = origins.ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>A site can give its own name this machine's address, and its page is then at home here. It cannot do so with an address
    /// as a name.</summary>
    public bool IsHost(string? host) =>
        string.IsNullOrEmpty(host) || _hosts.Contains(host) || IPAddress.TryParse(host, out _) || _origins.Contains("*");

    public bool IsOrigin(string origin) => _origins.Contains(origin) || _origins.Contains("*");

    /// <summary>Whether a page of a site that is not trusted has made the request.</summary>
    public bool IsForeign(HttpRequest request)
    {
        var headers = request.Headers;
        if (headers.Origin is [{ Length: > 0 } origin, ..])
        {
            return !IsOrigin(origin) && !IsOwn(origin, request);
        }

        // Pictures and scripts come without an origin. Today's browsers say where they belong, older ones the page.
        if (headers.TryGetValue("Sec-Fetch-Site", out var site))
        {
            return site != "same-origin" && site != "none" && !_origins.Contains("*");
        }

        // Without encryption they say neither if the page does not want it. So a browser that is silent may do a stranger's will.
        return headers.Referer is [{ Length: > 0 } page, ..]
            ? IsForeignPage(page, request)
            : IsSilentBrowser(request) && !IsHarmless(request.Path) && !_origins.Contains("*");
    }

    /// <summary>Whether a browser calls this server by a name that it does not know, and not for a trusted site.</summary>
    /// <param name="doubtsAgent">A page may choose the User-Agent of a request to its own name. Only its GET then names no origin.</param>
    public bool IsPageAtUnknownHost(HttpRequest request, bool doubtsAgent) =>
        !IsHost(request.Host.Host) && (request.Headers.Origin is [{ Length: > 0 } origin, ..] ? !IsOrigin(origin) : IsBrowser(request) || (doubtsAgent && request.Method == "GET"));

    /// <summary>Whether a browser has sent the request without saying for which page. A browser never adds a Bearer token by itself, and
    /// names the origin of another site's page that does.</summary>
    public static bool IsSilentBrowser(HttpRequest request) =>
        IsBrowser(request) && !Credentials.IsBearer(request.Headers.Authorization.ToString())
        && request.Headers is { Origin: [] or [""], Referer: [] or [""] } && !request.Headers.ContainsKey("Sec-Fetch-Site");

    /// <summary>Whether a browser opens an address that no web page has named. Somebody has typed it, or has followed a link in a mail.</summary>
    public static bool IsLink(HttpRequest request) => request.Headers.TryGetValue("Sec-Fetch-Site", out var site) && site == "none";

    /// <summary>A page of another site cannot change the User-Agent without naming its origin.</summary>
    private static bool IsBrowser(HttpRequest request)
    {
        var agent = request.Headers.UserAgent.ToString().AsSpan();
        return agent.Contains("Mozilla/", StringComparison.Ordinal) && (agent.ContainsAny(Engines) || !agent.ContainsAny(Programs));
    }

    /// <summary>People open these by their address, and they run no command that a stranger could choose.</summary>
    private static bool IsHarmless(string? path) => path is "/" or "/metrics";

    private bool IsForeignPage(string page, HttpRequest request)
    {
        var origin = Uri.TryCreate(page, UriKind.Absolute, out var address) ? address.GetLeftPart(UriPartial.Authority) : "";
        return origin.Length > 0 && !IsOrigin(origin) && !IsOwn(origin, request);
    }

    /// <summary>The page came from this server.</summary>
    private static bool IsOwn(string origin, HttpRequest request) =>
        origin.AsSpan(origin.IndexOf("//", StringComparison.Ordinal) + 2).Equals(request.Host.Value, StringComparison.OrdinalIgnoreCase);
}
