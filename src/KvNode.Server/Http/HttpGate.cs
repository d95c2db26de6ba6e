using System.Text;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Lets a request in: neither for the page of a stranger's web site, nor without a login where one is needed.</summary>
internal sealed class HttpGate(TrustedNames names, AccessRules rules)
{
    private const string UnknownHost = "this server is not known by the name in the Host header";

    /// <summary><c>--protected-mode</c>.</summary>
    public bool IsProtected { get; set; }

    /// <summary>A browser gets the <see cref="Page"/> at the path <c>/</c>, and not the reply of a command.</summary>
    public bool HasPage { get; set; }

    /// <inheritdoc cref="HttpSettings.Database"/>
    public int Database { get; init; }

    /// <summary>Answers the request if it is refused.</summary>
    /// <param name="isHealthCheck">Without a login, it does not wait for the cluster's state.</param>
    /// <returns>The client, as the user that it may be; null: the request is answered.</returns>
    public ValueTask<HttpCaller?> AdmitAsync(HttpContext context, bool isHealthCheck = false)
    {
        var caller = context.Features.Get<HttpCaller>();
        if (caller is null or { HasEnded: true })
        {
            context.Response.Headers.Connection = "close";
            return RefuseAsync(
                context, StatusCodes.Status503ServiceUnavailable, caller is null ? "the node has too many clients" : "this connection has ended");
        }

        if (names.IsForeign(context.Request) && !(HasPage && Page.IsOpenedByClick(context.Request)))
        {
            var hint = TrustedNames.IsSilentBrowser(context.Request) ? ". A program must send a Bearer token, or a User-Agent without Mozilla/" : "";
            return RefuseAsync(context, StatusCodes.Status403Forbidden, "the web site of this page is not among the trusted origins" + hint);
        }

        if (context.Request.Headers.Origin is [{ } origin, ..])
        {
            if (!QueryOptions.IsForHeader(origin + context.Request.Headers.AccessControlRequestHeaders))
            {
                // The answer would repeat both.
                return RefuseAsync(context, StatusCodes.Status400BadRequest, "a header has a character that is not allowed");
            }

            Allow(context, origin);
            if (context.Request.Headers.AccessControlRequestMethod.Count > 0 && context.Request.Method == "OPTIONS")
            {
                // The browser asks whether the page may send its login.
                return default;
            }
        }

        var needsState = !isHealthCheck || (context.Request.Headers.Authorization.Count > 0 && !caller.Startup.KnowsUsers);
        if (!caller.Startup.IsOpen && needsState)
        {
            return AdmitAfterStartupAsync(context, caller);
        }

        if (!isHealthCheck && Database >= caller.Databases)
        {
            return RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, "the cluster lacks the database of --http-config: see --databases");
        }

        if (context.Request.Headers.Authorization is [{ Length: > 0 } login, ..] && !rules.Knows(login))
        {
            return LoginAsync(context, caller, login);
        }

        caller.Logout();
        return caller.IsLockedOut() && !caller.IsCertified || !caller.Client.IsLoggedIn ? ChallengeAsync(context, "a login is needed")
            : caller.IsCertified || names.IsHost(context.Request.Host.Host) ? new(caller)
            : RefuseAsync(context, StatusCodes.Status403Forbidden, UnknownHost);
    }

    /// <summary>Answers with a reason as JSON.</summary>
    public static Task RefuseAsync(HttpResponse response, int status, string reason)
    {
        response.StatusCode = status;
        return HttpBody.WriteAsync(response, "application/json", ErrorOf(reason));
    }

    private static byte[] ErrorOf(string reason)
    {
        using var json = new RespWriter();
        json.Raw("{\"error\":"u8);
        JsonText.Write(json, Encoding.UTF8.GetBytes(reason));
        json.Raw("}\n"u8);
        return json.Written.ToArray();
    }

    private static async ValueTask<HttpCaller?> RefuseAsync(HttpContext context, int status, string reason)
    {
        await RefuseAsync(context.Response, status, reason);
        return null;
    }

    private async ValueTask<HttpCaller?> AdmitAfterStartupAsync(HttpContext context, HttpCaller caller)
    {
        if (await caller.Startup.WaitAsync(context.RequestAborted))
        {
            return await AdmitAsync(context);
        }

        context.Response.Headers.Connection = "close";
        return await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, Encoding.ASCII.GetString(RespError.Loading));
    }

    private async ValueTask<HttpCaller?> LoginAsync(HttpContext context, HttpCaller caller, string login)
    {
        var isLoggedIn = await caller.TryLoginAsync(login);
        if (!isLoggedIn && caller.HasTooManyClients)
        {
            return await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, caller.LastError);
        }

        if (!isLoggedIn || (caller.IsLockedOut() && caller.Client.User.Rights.HasNoPassword))
        {
            return await ChallengeAsync(context, "the name or the password is wrong");
        }

        // Any token logs in as a user without a password, so it proves nothing about a page.
        var user = caller.Client.User;
        return user.Rights.HasNoPassword && !caller.IsCertified && names.IsPageAtUnknownHost(context.Request, doubtsAgent: IsProtected && user.Name == User.DefaultName)
            ? await RefuseAsync(context, StatusCodes.Status403Forbidden, UnknownHost)
            : caller;
    }

    private static ValueTask<HttpCaller?> ChallengeAsync(HttpContext context, string reason)
    {
        context.Response.Headers.WWWAuthenticate = "Basic realm=\"KvNode\"";
        return RefuseAsync(context, StatusCodes.Status401Unauthorized, reason);
    }

    /// <summary>Lets the page see the answer.</summary>
    private static void Allow(HttpContext context, string origin)
    {
        var headers = context.Response.Headers;
        headers.AccessControlAllowOrigin = origin;
        headers.AccessControlAllowMethods = "GET,POST,PUT,OPTIONS";
        headers.AccessControlAllowHeaders = context.Request.Headers.AccessControlRequestHeaders;
        headers.Vary = "Origin";
    }
}
