using System.Net;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>One request at the address of <c>--sync-http</c>. Without an answer it gets 200 and no body.</summary>
internal interface IHttpRequest
{
    string Method { get; }

    string Path { get; }

    /// <returns>The values of a parameter, with commas between them; empty when there is none.</returns>
    string Query(string name);

    /// <summary>Checks the origin and the login.</summary>
    /// <returns>False after the refusal has been sent.</returns>
    ValueTask<bool> AdmitAsync();

    /// <summary>Runs a command with the rights of the caller that was admitted.</summary>
    /// <returns>False after its error has been sent.</returns>
    Task<bool> TryRunAsync(params string[] words);

    /// <summary>Sets the status and the header of a redirection. A body may follow.</summary>
    void Redirect(HttpStatusCode status, string location);

    Task AnswerAsync(string type, byte[] body, HttpStatusCode status = HttpStatusCode.OK);

    /// <summary>Answers with a reason as JSON.</summary>
    Task RefuseAsync(HttpStatusCode status, string reason);
}
