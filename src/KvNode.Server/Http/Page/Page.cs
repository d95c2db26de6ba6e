using System.Security.Cryptography;
using System.Text;

namespace KvNode.Server.Http;

/// <summary>The page that shows the cluster to people. Its figures and its buttons are commands, which it sends as any other client.</summary>
internal static class Page
{
    // The files become one script, in this order. The last one starts the page.
    private static readonly string[] ScriptFiles =
    [
        "commands.js", "elements.js", "update.js", "pages.js", "rights.js", "links.js", "views.js", "source.js", "members.js", "shards.js", "node.js", "events.js",
        "charts.js", "indexes.js", "feeds.js", "download.js", "tables.js", "json.js", "series.js", "values.js", "deletion.js", "keys.js", "words.js", "replies.js",
        "console.js", "prefixes.js", "hotkeys.js", "users.js", "usage.js", "watch.js",
    ];

    private static readonly string Script = "\"use strict\";\n" + string.Join('\n', ScriptFiles.Select(Read));
    private static readonly string Style = Read("page.css");

    // A single response, because each other path is a command.
    private static readonly byte[] Html = Encoding.UTF8.GetBytes(
        Read("page.html").Replace("<style>", "<style>" + Style, StringComparison.Ordinal).Replace("<script>", "<script>" + Script, StringComparison.Ordinal));

    // The browser runs nothing but the page's own script, whatever a value contains.
    private static readonly string Policy =
        $"default-src 'none'; script-src {HashOf(Script)}; style-src {HashOf(Style)}; connect-src 'self'; img-src data:; " +
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    /// <summary>A browser opens the address of the port. To other clients, the empty path is a command without a name.</summary>
    public static bool IsAskedFor(HttpRequest request) =>
        request.Method == "GET" && request.Path == "/" && request.Headers.Accept.ToString().Contains("text/html", StringComparison.Ordinal);

    /// <summary>A person has clicked a link to the page, for example in the page of another member, which is another site to the browser.</summary>
    /// <remarks>The request runs no command, and the page only reads until the person asks for more. No script can set these headers.</remarks>
    public static bool IsOpenedByClick(HttpRequest request) =>
        IsAskedFor(request) && request.Headers["Sec-Fetch-Dest"] == "document" && request.Headers["Sec-Fetch-User"] == "?1";

    public static Task AnswerAsync(HttpResponse response)
    {
        if (IsOpenedByClick(response.HttpContext.Request))
        {
            // The site with the link must not keep a handle of the window, by which it could change the page's address.
            response.Headers["Cross-Origin-Opener-Policy"] = "same-origin";
        }

        response.Headers.ContentSecurityPolicy = Policy;
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers["Referrer-Policy"] = "no-referrer";
        response.Headers.CacheControl = "no-cache";
        return HttpBody.WriteAsync(response, "text/html; charset=utf-8", Html);
    }

    private static string Read(string file)
    {
        using var reader = new StreamReader(typeof(Page).Assembly.GetManifestResourceStream($"Page/{file}")!);
        return reader.ReadToEnd();
    }

    private static string HashOf(string content) => $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(content)))}'";
}
