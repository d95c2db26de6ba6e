using Microsoft.AspNetCore.Http.Features;

namespace KvNode.Server.Http;

/// <summary>Settings of the HTTP port, as a <c>webdis.json</c> has them.</summary>
internal sealed record HttpSettings
{
    public static HttpSettings Default { get; } = new();

    /// <summary><c>http_host</c> and <c>http_port</c>; empty when the file has neither.</summary>
    public string Address { get; init; } = "";

    /// <summary><c>http_max_request_size</c>: the longest body. <c>--query-buffer</c> holds beside.</summary>
    public int RequestBytesMax { get; init; } = int.MaxValue;

    /// <summary><c>websockets</c>.</summary>
    public bool HasWebSockets { get; init; }

    /// <summary><c>acl</c>.</summary>
    public AccessRules Rules { get; init; } = AccessRules.None;

    /// <summary><c>default_root</c>: the path in the place of <c>/</c>, without its first slash; empty for none.</summary>
    public string DefaultRoot { get; init; } = "";

    /// <summary><c>database</c>.</summary>
    public int Database { get; init; }

    /// <summary><c>path_prefix</c>: cut off each path. It begins and ends with a slash.</summary>
    public string PathPrefix { get; init; } = "/";

    /// <summary><c>strict</c>: errors have a status of their own.</summary>
    public bool IsStrict { get; init; }

    /// <summary>The settings are from a file, so the node may replace a Webdis, whose clients rely on its bytes.</summary>
    public bool IsOfFile { get; init; }

    /// <summary><c>origins</c>: web sites whose pages may use the node; <c>*</c> is all.</summary>
    public IReadOnlyList<string> Origins { get; init; } = [];

    /// <summary>Sentences for the log about settings of the file that do less than their writer may expect.</summary>
    public string[] Warnings { get; init; } = [];

    /// <summary>The strings in the JSON of a request in Webdis's form.</summary>
    public JsonStrings StringsOf(QueryOptions options)
    {
        if (options.IsBase64)
        {
            return JsonStrings.Base64;
        }

        return IsOfFile && !(options.IsStrict ?? IsStrict) ? JsonStrings.Webdis : JsonStrings.Whole;
    }

    /// <summary>The path as it came, without the prefix. <see cref="HttpRequest.Path"/> is decoded already.</summary>
    public ReadOnlySpan<char> TargetOf(HttpContext context)
    {
        var target = context.Features.Get<IHttpRequestFeature>()!.RawTarget.AsSpan();
        if (!target.StartsWith('/'))
        {
            // The form that proxies get: http://host/path.
            var path = target.IndexOf("//") is >= 0 and var slashes ? target[(slashes + 2)..] : [];
            target = path.IndexOf('/') is >= 0 and var slash ? path[slash..] : "/";
        }

        var prefix = PathPrefix.AsSpan(..^1);
        return !target.StartsWith(prefix) ? target[1..] : target[prefix.Length..] switch
        {
            ['/', .. var rest] => rest,
            [] or ['?', ..] => [],
            _ => target[1..],
        };
    }

    /// <summary>Whether a request may run a command, as far as HTTP is concerned.</summary>
    /// <param name="first">Its first argument, or nothing.</param>
    /// <param name="isSocket">The connection stays the client's own, so that it can end its subscriptions.</param>
    public bool Allow(ReadOnlySpan<byte> word, ReadOnlySpan<byte> first, HttpContext context, bool isSocket = false) =>
        ((isSocket && Subscription.IsEnd(word)) || !RefusedCommands.Contains(word, first))
        && Rules.Allow(word, context.Connection.RemoteIpAddress, context.Request.Headers.Authorization);
}
