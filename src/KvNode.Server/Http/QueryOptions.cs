using System.Text;

namespace KvNode.Server.Http;

/// <summary>Parts of a query that concern the answer. They are taken as they are, without decoding, as Webdis does.</summary>
internal sealed record QueryOptions
{
    public static QueryOptions None { get; } = new();

    /// <summary><c>type=</c>: a content type. The answer is plain then.</summary>
    public string? ContentType { get; private set; }

    /// <summary><c>jsonp=</c> or <c>callback=</c>: JSON is wrapped into a call of this function.</summary>
    public byte[]? Callback { get; private set; }

    /// <summary><c>sep=</c>: between the elements of an array in a plain answer.</summary>
    public byte[] Separator { get; private set; } = [];

    /// <summary><c>filename=</c>: browsers save the answer under this name.</summary>
    public string? FileName { get; private set; }

    /// <summary><c>strict=1</c>: errors have a status of their own, and strings are whole.</summary>
    public bool? IsStrict { get; private set; }

    /// <summary><c>encoding=base64</c>: strings in JSON are in base64.</summary>
    public bool IsBase64 { get; private set; }

    /// <param name="query">With its question mark, or empty.</param>
    public static QueryOptions Parse(string? query)
    {
        if (string.IsNullOrEmpty(query))
        {
            return None;
        }

        var options = new QueryOptions();
        foreach (var range in query.AsSpan(1).Split('&'))
        {
            var part = query.AsSpan(1)[range];
            var equals = part.IndexOf('=');
            if (equals > 0 && equals < part.Length - 1)
            {
                options.Take(part[..equals], part[(equals + 1)..].ToString());
            }
        }

        return options;
    }

    /// <summary>A request may have control characters there, and a header may not.</summary>
    public static bool IsForHeader(string value) => !value.AsSpan().ContainsAnyExceptInRange(' ', '~');

    private void Take(ReadOnlySpan<char> name, string value)
    {
        switch (name)
        {
            case "type" when IsForHeader(value):
                ContentType = value;
                break;
            case "jsonp" or "callback":
                Callback = Encoding.UTF8.GetBytes(value);
                break;
            case "sep":
                Separator = Encoding.UTF8.GetBytes(value);
                break;
            case "filename" when IsForHeader(value):
                FileName = value;
                break;
            case "strict":
                IsStrict = value is "1" or "true";
                break;
            case "encoding":
                IsBase64 = value == "base64";
                break;
            default:
                break;
        }
    }
}
