using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The connections that CLIENT LIST shows or CLIENT KILL closes: those that pass all filters.</summary>
internal sealed class ClientFilter
{
    private const string Negation = "NOT-";

    // Valkey's letters. No connection here has some of them.
    private const string KnownFlags = "AbBcdeEiIMNOPrRStTuUx";

    private static readonly string[] Negatable = ["ID", "TYPE", "USER", "ADDR", "LADDR", "IP", "NAME", "LIB-NAME", "LIB-VER", "DB", "FLAGS", "CAPA"];
    private static readonly string[] Names = [.. Negatable, "MAXAGE", "IDLE", "SKIPME", .. Array.ConvertAll(Negatable, static name => Negation + name)];

    // By name: of a filter that stands twice, the last one counts.
    private readonly Dictionary<string, Predicate<ClientInfo>> _filters = [with(StringComparer.Ordinal)];

    /// <summary>For COMMAND DOCS.</summary>
    public static string Syntax => "[ID client-id [client-id ...]] [TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [USER username] [ADDR address] [LADDR address] "
        + "[IP ip] [NAME name] [LIB-NAME libname] [LIB-VER libver] [DB index] [FLAGS flags] [CAPA capa] [MAXAGE seconds] [IDLE seconds] [SKIPME <YES | NO>]";

    /// <summary>No other connection passes. Null: any may.</summary>
    public HashSet<long>? Ids { get; private set; }

    public static ClientFilter OfId(long id, bool isClusterWide) => new() { Ids = [id], _filters = { ["ID"] = HasId([id], isClusterWide) } };

    public static ClientFilter OfAddress(string address) => new() { _filters = { ["ADDR"] = client => client.RemoteAddress == address } };

    public bool Includes(ClientInfo client) => _filters.Values.All(filter => filter(client));

    /// <summary>Reads the filters behind the subcommand.</summary>
    /// <param name="isKill">CLIENT KILL leaves its own connection out by default, and has other errors for an id.</param>
    /// <returns>Null after the error has been written.</returns>
    public static ClientFilter? Read(in ClientCall cx, bool isKill)
    {
        var result = new ClientFilter();
        if (isKill)
        {
            result._filters["SKIPME"] = OthersThan(cx.Caller);
        }

        for (var at = 2; at < cx.Args.Count; at++)
        {
            if (NameOf(cx.Args[at]) is not { } name || ++at == cx.Args.Count)
            {
                cx.Reply.Error(RespError.Syntax);
                return null;
            }

            var isNegated = name.StartsWith(Negation, StringComparison.Ordinal);
            var subject = isNegated ? name[Negation.Length..] : name;
            if ((subject == "ID" ? result.ReadIds(cx, ref at, isKill, isNegated) : ReadValue(cx, name, subject, cx.Args[at])) is not { } filter)
            {
                return null;
            }

            result._filters[name] = isNegated ? client => !filter(client) : filter;
        }

        return result;
    }

    private static string? NameOf(ReadOnlySpan<byte> word)
    {
        foreach (var name in Names)
        {
            if (Ascii.EqualsIgnoreCase(word, name))
            {
                return name;
            }
        }

        return null;
    }

    /// <param name="at">The first id; afterwards, the last.</param>
    private Predicate<ClientInfo>? ReadIds(in ClientCall cx, ref int at, bool isKill, bool isNegated)
    {
        var ids = new HashSet<long>();
        while (true)
        {
            if (!CommandNumbers.TryParse(cx.Args[at], out var id) || (isKill && id < 1))
            {
                return Refuse(cx.Reply, isKill ? "ERR client-id should be greater than 0"u8 : RespError.ClientId);
            }

            _ = ids.Add(id);
            if (at + 1 == cx.Args.Count || (isKill ? !CommandNumbers.TryParse(cx.Args[at + 1], out _) : NameOf(cx.Args[at + 1]) is not null))
            {
                Ids = isNegated ? Ids : ids;
                return HasId(ids, cx.IsClusterWide);
            }

            at++;
        }
    }

    /// <param name="subject">The filter's name without its negation.</param>
    private static Predicate<ClientInfo>? ReadValue(in ClientCall cx, string name, string subject, ReadOnlySpan<byte> value)
    {
        var text = Encoding.UTF8.GetString(value);
        return subject switch
        {
            "TYPE" => ReadType(cx.Reply, value),
            "USER" when !cx.IsForwarded && cx.Node.Users.Find(value) is null => RefuseUser(cx.Reply, value),
            "USER" when Encoding.Latin1.GetString(value) is var user => client => client.User == user,
            "ADDR" => client => client.RemoteAddress == text,
            "LADDR" => client => client.LocalAddress == text,
            "IP" => client => IpOf(client.RemoteAddress) == text,
            "NAME" => client => text.Length > 0 && client.Name == text,
            "LIB-NAME" => client => text.Length > 0 && client.LibraryName == text,
            "LIB-VER" => client => text.Length > 0 && client.LibraryVersion == text,
            "FLAGS" when !text.All(KnownFlags.Contains) => RefuseLetters(cx.Reply, name, "flags", text),
            "FLAGS" => HasFlags([.. text.Distinct()]),
            "CAPA" when text.AsSpan().ContainsAnyExcept('r') => RefuseLetters(cx.Reply, name, "capa", text),
            "CAPA" => client => text.Length == 0 || client.TakesRedirects,
            "DB" => ReadDatabase(cx.Reply, name, value, cx.Node.State.Databases),
            "MAXAGE" => ReadSeconds(cx.Reply, "maxage", value, static client => client.AgeSeconds),
            "IDLE" => ReadSeconds(cx.Reply, "idle", value, static client => client.IdleSeconds),
            _ => Ascii.EqualsIgnoreCase(value, "YES"u8) ? OthersThan(cx.Caller)
                : Ascii.EqualsIgnoreCase(value, "NO"u8) ? static _ => true
                : Refuse(cx.Reply, RespError.Syntax),
        };
    }

    private static Predicate<ClientInfo> OthersThan(long caller) => client => client.IdInCluster != caller;

    private static Predicate<ClientInfo> HasId(HashSet<long> ids, bool isClusterWide) => client => ids.Contains(isClusterWide ? client.IdInCluster : client.Id);

    private static Predicate<ClientInfo> HasFlags(char[] letters) => client => letters.All(client.Flags().Contains);

    /// <returns>Null for a Unix socket.</returns>
    private static string? IpOf(string address) => address.LastIndexOf(':') is > 0 and var colon && address[0] != '/' ? address[..colon].Trim('[', ']') : null;

    private static Predicate<ClientInfo>? ReadType(RespWriter reply, ReadOnlySpan<byte> type)
    {
        switch (Encoding.Latin1.GetString(type).ToUpperInvariant())
        {
            case "NORMAL":
                return static client => client is { Replica: not { IsReplica: true }, Subscriptions: not { Total: > 0 } };
            case "PUBSUB":
                return static client => client is { Replica: not { IsReplica: true }, Subscriptions.Total: > 0 };
            case "REPLICA" or "SLAVE":
                return static client => client.Replica is { IsReplica: true };
            case "MASTER" or "PRIMARY":
                // The link to a followed server is no client here.
                return static _ => false;
            default:
                RespError.UnknownClientType(reply, type);
                return null;
        }
    }

    private static Predicate<ClientInfo>? ReadDatabase(RespWriter reply, string name, ReadOnlySpan<byte> value, int databases) =>
        !CommandNumbers.TryParse(value, out var database) ? Refuse(reply, Encoding.ASCII.GetBytes($"ERR {name} is not an integer or out of range"))
        : database < 0 || database >= databases ? Refuse(reply, Encoding.ASCII.GetBytes($"ERR {name} number should be between 0 and {databases - 1}"))
        : client => client.Database == database;

    private static Predicate<ClientInfo>? ReadSeconds(RespWriter reply, string name, ReadOnlySpan<byte> value, Func<ClientInfo, long> secondsOf) =>
        !CommandNumbers.TryParse(value, out var seconds) ? Refuse(reply, Encoding.ASCII.GetBytes($"ERR {name} is not an integer or out of range"))
        : seconds < 1 ? Refuse(reply, Encoding.ASCII.GetBytes($"ERR {name} should be greater than 0"))
        : client => secondsOf(client) >= seconds;

    private static Predicate<ClientInfo>? RefuseLetters(RespWriter reply, string name, string kind, string letters) => Refuse(reply, Encoding.UTF8.GetBytes(
        $"ERR Unknown {kind} found in the {(name.StartsWith(Negation, StringComparison.Ordinal) ? name : "provided")} filter: {letters}".ReplaceLineEndings(" ")));

    private static Predicate<ClientInfo>? RefuseUser(RespWriter reply, ReadOnlySpan<byte> name)
    {
        RespError.Quoting(reply, "ERR No such user '"u8, name);
        return null;
    }

    private static Predicate<ClientInfo>? Refuse(RespWriter reply, ReadOnlySpan<byte> error)
    {
        reply.Error(error);
        return null;
    }
}
