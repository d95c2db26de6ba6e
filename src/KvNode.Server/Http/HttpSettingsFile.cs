using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Storage;

namespace KvNode.Server.Http;

/// <summary>Reads a <c>webdis.json</c>. Settings of Webdis's own process, and of its way to Redis, have no effect.</summary>
/// <remarks>Beyond JSON, the file may have comments and trailing commas. Letter case does not matter in names, and the later of two members wins.</remarks>
internal sealed class HttpSettingsFile
{
    private const int PortOfWebdis = 7379;

    private static readonly string[] Idle =
    [
        "redis_host", "redis_port", "redis_auth", "threads", "http_threads", "pool_size", "pool_size_per_thread", "daemonize", "pidfile", "user", "group",
        "logfile", "verbosity", "log_fsync", "hiredis", "ssl",
    ];

    private static readonly JsonDocumentOptions Lenient = new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip };

    private readonly List<string> _warnings = [];

    private HttpSettingsFile()
    {
    }

    /// <summary>For the flag <c>--http-config</c>.</summary>
    /// <param name="read">Takes the place of <see cref="TextFile.Read"/>.</param>
    /// <returns>Null when sound, otherwise what is wrong.</returns>
    public static string? TryRead(string path, out HttpSettings settings, Func<string, int, TextFile>? read = null)
    {
        settings = HttpSettings.Default;
        if (path.Length == 0)
        {
            return null;
        }

        try
        {
            using var json = JsonDocument.Parse(JsonOf((read ?? TextFile.Read)(path, Limits.SettingsFileBytesMax)), Lenient);
            var file = new HttpSettingsFile();
            settings = file.Read(json.RootElement) with { IsOfFile = true, Warnings = [.. file._warnings.Select(warning => $"{path}: {warning}")] };
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"the file '{path}' cannot be read: {e.Message}{Remedy.For(e.Message, e)}";
        }
        catch (JsonException e)
        {
            // The parser's own text counts lines from 0.
            return $"the file '{path}' is not a webdis.json: line {e.LineNumber + 1}: {e.Message.Split(" LineNumber:")[0]}";
        }
        catch (Exception e) when (e is TextFileException || IsWrongValue(e))
        {
            return $"the file '{path}' is not a webdis.json: {e.Message}";
        }
    }

    private static bool IsWrongValue(Exception e) => e is FormatException or OverflowException or InvalidOperationException;

    /// <summary>A line that begins with <c>#</c> becomes empty, so that the lines keep their numbers.</summary>
    private static byte[] JsonOf(TextFile file) =>
        [.. file.Lines.SelectMany(static line => line.IsBlankOrComment ? [(byte)'\n'] : (byte[])[.. line.Bytes.Span, (byte)'\n'])];

    /// <summary>JSON has no comments, so editors and people write them as members.</summary>
    private static bool IsComment(string name) => name is "$schema" or "$comment" or ['/', '/', ..] or ['#', ..]
        || name.TrimStart('_').StartsWith("comment", StringComparison.Ordinal);

    private static T Named<T>(string name, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (IsWrongValue(e))
        {
            throw new FormatException($"'{name}': {e.Message}", e);
        }
    }

    private Dictionary<string, JsonElement> MembersOf(JsonElement element)
    {
        var members = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
        foreach (var member in Expect(element, JsonValueKind.Object, "an object in { }").EnumerateObject())
        {
            var name = member.Name.ToLowerInvariant();
            if (IsComment(name))
            {
                continue;
            }

            if (members.ContainsKey(name))
            {
                _warnings.Add($"'{name}' appears twice, and only the later one counts");
            }

            members[name] = member.Value;
        }

        return members;
    }

    private HttpSettings Read(JsonElement root)
    {
        var members = MembersOf(root);
        var settings = new HttpSettings { Address = AddressOf(members) };
        if (members.Remove("redis_db", out var database) && members.TryAdd("database", database) && Named("redis_db", () => Database(database)) is > 0 and var number)
        {
            _warnings.Add($"'redis_db' selects database {number}. Webdis itself knows only 'database', and would use database 0");
        }

        foreach (var (name, value) in members)
        {
            settings = Named(name, () => With(settings, name, value));
        }

        if (members.TryGetValue("redis_auth", out var login) && login.ValueKind != JsonValueKind.Null)
        {
            _warnings.Add("'redis_auth' has no effect: each request logs in by itself, or is the user default");
        }

        return settings;
    }

    private HttpSettings With(HttpSettings settings, string name, JsonElement value) => name switch
    {
        "http_max_request_size" => settings with { RequestBytesMax = Number(value, 1, int.MaxValue) },
        "database" => settings with { Database = Database(value) },
        "default_root" => settings with { DefaultRoot = Text(value).TrimStart('/') },
        "path_prefix" => settings with { PathPrefix = Text(value).Trim('/') is { Length: > 0 } prefix ? $"/{prefix}/" : "/" },
        "websockets" => settings with { HasWebSockets = Truth(value) },
        "strict" => settings with { IsStrict = Truth(value) },
        "origins" => settings with { Origins = [.. Texts(value).Select(Origin)] },
        "acl" => settings with { Rules = new AccessRules([.. Items(value).Select(Rule)]) },
        "http_host" or "http_port" => settings,
        _ => Idle.Contains(name) ? settings : throw new FormatException("nobody knows this setting"),
    };

    private AccessRule Rule(JsonElement element)
    {
        var rule = MembersOf(element);
        if (rule.Keys.FirstOrDefault(static name => name is not ("ip" or "http_basic_auth" or "enabled" or "disabled")) is { } unknown)
        {
            throw new FormatException($"nobody knows '{unknown}' in a rule");
        }

        var network = rule.TryGetValue("ip", out var ip) ? Named("ip", () => Network(Text(ip))) : (IPNetwork?)null;
        var login = rule.TryGetValue("http_basic_auth", out var user) ? "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(Text(user))) : null;
        return new AccessRule(network, login, Names(rule, "enabled"), Names(rule, "disabled"));
    }

    private static string AddressOf(Dictionary<string, JsonElement> members)
    {
        var host = members.TryGetValue("http_host", out var name) ? Named("http_host", () => Text(name)) : null;
        var port = members.TryGetValue("http_port", out var number) ? Named("http_port", () => Number(number, 1, ushort.MaxValue)) : (int?)null;
        host = host is not (null or ['[', ..]) && host.Contains(':') ? $"[{host}]" : host;
        return host is null && port is null ? "" : $"{host ?? "0.0.0.0"}:{port ?? PortOfWebdis}";
    }

    private static IPNetwork Network(string text) =>
        text.Contains('/') ? IPNetwork.Parse(text) : new IPNetwork(IPAddress.Parse(text), text.Contains(':') ? 128 : 32);

    private static NamedCommands Names(Dictionary<string, JsonElement> rule, string list) =>
        new(rule.TryGetValue(list, out var names) ? Texts(names).Select(Command) : []);

    /// <summary>A rule names a whole command. One that only Redis has is no mistake.</summary>
    private static string Command(string name) =>
        name == "*" || CommandTable.Default.TryFind(Encoding.UTF8.GetBytes(name), out _)
        || (!name.AsSpan().ContainsAny('@', '|') && ForeignCommands.Contains(name, isAllowed: false))
            ? name
            : throw new FormatException($"there is no command '{name}'");

    private static string Origin(string text) => text == "*" || (Uri.TryCreate(text, UriKind.Absolute, out var site) && site.Scheme is "http" or "https")
        ? text.TrimEnd('/')
        : throw new FormatException($"'{text}' is no origin, such as https://app.example");

    private static JsonElement Expect(JsonElement value, JsonValueKind kind, string wanted) =>
        value.ValueKind == kind ? value : throw new FormatException($"{wanted} is needed, not {value.ValueKind.ToString().ToLowerInvariant()}");

    private static JsonElement.ArrayEnumerator Items(JsonElement list) => Expect(list, JsonValueKind.Array, "a list in [ ]").EnumerateArray();

    private static string[] Texts(JsonElement list) => [.. Items(list).Select(Text)];

    /// <summary>A text such as <c>$HTTP_PORT</c> names a variable of the environment.</summary>
    private static string Text(JsonElement value)
    {
        var text = Expect(value, JsonValueKind.String, "a text in quotes").GetString()!;
        return text is ['$', _, ..] && text.Skip(1).All(static c => char.IsAsciiLetterUpper(c) || char.IsAsciiDigit(c) || c == '_')
            ? Environment.GetEnvironmentVariable(text[1..]) ?? throw new FormatException($"the variable {text[1..]} is not set")
            : text;
    }

    private static string TextOrLiteral(JsonElement value) => value.ValueKind == JsonValueKind.String ? Text(value) : value.GetRawText();

    private static int Database(JsonElement value) => Number(value, 0, StoreLimits.DatabasesMax - 1);

    private static int Number(JsonElement value, int least, int most) =>
        int.TryParse(TextOrLiteral(value), CultureInfo.InvariantCulture, out var number) && number >= least && number <= most
            ? number
            : throw new FormatException($"{TextOrLiteral(value)} is not a whole number from {least} to {most}");

    private static bool Truth(JsonElement value) =>
        bool.TryParse(TextOrLiteral(value), out var truth) ? truth : throw new FormatException($"{TextOrLiteral(value)} is neither true nor false");
}
