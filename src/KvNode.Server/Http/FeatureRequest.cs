using System.Net;
using System.Text;
using KvNode.Protocol.Resp;
using KvNode.Transfer.Sync.Routes;

namespace KvNode.Server.Http;

/// <summary>A request for a feature, which knows no type of ASP.NET.</summary>
internal sealed class FeatureRequest(HttpContext context, HttpGate gate) : IHttpRequest
{
    private HttpCaller? _caller;

    public string Method => context.Request.Method;

    public string Path => context.Request.Path.Value ?? "";

    public string Query(string name) => context.Request.Query[name].ToString();

    public async ValueTask<bool> AdmitAsync() => (_caller = await gate.AdmitAsync(context)) is not null;

    public async Task<bool> TryRunAsync(params string[] words)
    {
        _caller!.Add(CommandArgs.Encode(Array.ConvertAll(words, Encoding.UTF8.GetBytes)));
        var reply = await _caller.RunAsync(1);
        var error = reply.FirstSpan[0] == (byte)'-' ? Encoding.UTF8.GetString(reply.FirstSpan[1..]).Trim() : null;
        _caller.Release();
        if (error is not null)
        {
            await RefuseAsync(error.StartsWith("NOPERM", StringComparison.Ordinal) ? HttpStatusCode.Forbidden : HttpStatusCode.InternalServerError, error);
        }

        return error is null;
    }

    public void Redirect(HttpStatusCode status, string location) => (context.Response.StatusCode, context.Response.Headers.Location) = ((int)status, location);

    public Task AnswerAsync(string type, byte[] body, HttpStatusCode status = HttpStatusCode.OK)
    {
        context.Response.StatusCode = (int)status;
        return HttpBody.WriteAsync(context.Response, type, body);
    }

    public Task RefuseAsync(HttpStatusCode status, string reason) => HttpGate.RefuseAsync(context.Response, (int)status, reason);
}
