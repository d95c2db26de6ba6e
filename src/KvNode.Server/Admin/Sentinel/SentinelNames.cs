using System.Net;
using System.Net.Sockets;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>The names under which SENTINEL MASTERS lists the cluster: <c>mymaster</c>, this node's flags, and those of SENTINEL MONITOR.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>:
/// <code>
/// 'y' name  -> empty
/// </code></remarks>
internal sealed class SentinelNames : IFeature
{
    public const string Default = "mymaster";

    private volatile string[] _stored = [];

    public static CommandSpec[] NodeCommands { get; } =
    [
        new WriteCommand("SENTINEL.NAME", 3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "sentinel",
            "Adds a name of the cluster for Sentinel's clients, or removes it.", Change)
        {
            Syntax = "ADD | REMOVE master-name",
            HiddenFlags = CommandFlags.Write,
            Event = KeyEvent.None,
            Level = Since.LeaderControl,
        },
    ];

    public static string Rule => $"a name has 1 to {Limits.MasterNameBytesMax} printable ASCII characters, and no blank";

    public static ReadOnlySpan<byte> Unknown => "ERR No such master with that name"u8;

    /// <summary><c>--sentinel-name</c>. No log entry depends on it.</summary>
    public string[] OfFlags { get; set; } = [];

    /// <summary>The default is the first. Any thread.</summary>
    public string[] All => [.. OfFlags.Prepend(Default).Union(_stored, StringComparer.Ordinal)];

    private static ReadOnlySpan<byte> Letter => "y"u8;

    /// <summary>False for a word that cannot stand in a message.</summary>
    public static bool IsName(ReadOnlySpan<byte> name) => name.Length is > 0 and <= Limits.MasterNameBytesMax && ClientCommands.IsName(name);

    /// <summary>SENTINEL MONITOR. A name that is there already is no error: scripts give it to each Sentinel, and the first has told all nodes.</summary>
    public static async ValueTask MonitorAsync(AsyncContext cx)
    {
        var (name, host) = (cx.Args[2], Encoding.UTF8.GetString(cx.Args[3]));
        var port = 0L;
        var problem = !CommandNumbers.TryParse(cx.Args[5], out var quorum) ? "Invalid quorum"
            : !CommandNumbers.TryParse(cx.Args[4], out port) ? "Invalid port"
            : quorum < 1 ? "Quorum must be 1 or greater."
            : port is < 1 or > ushort.MaxValue ? "Invalid port number."
            : !IsName(name) ? $"Invalid master name: {Rule}"
            : !await IsMemberAsync(cx, host, (int)port)
                ? $"The address is no member's. KvNode monitors only its own cluster: {string.Join(' ', cx.Node.AddressesOfMembers)}"
            : null;
        if (problem is not null)
        {
            cx.Reply.Error(Encoding.UTF8.GetBytes($"ERR {problem}"));
        }
        else if (Ascii.Equals(name, Default))
        {
            cx.Reply.Ok();
        }
        else
        {
            cx.Reply.Raw(await cx.RunAsync("SENTINEL.NAME"u8.ToArray(), "ADD"u8.ToArray(), name));
        }
    }

    /// <summary>SENTINEL REMOVE.</summary>
    public static async ValueTask RemoveAsync(AsyncContext cx)
    {
        var name = Encoding.Latin1.GetString(cx.Args[2]);
        if (!IsName(cx.Args[2]))
        {
            cx.Reply.Error(Unknown);
        }
        else if (name == Default || cx.Node.State.Feature<SentinelNames>().OfFlags.Contains(name))
        {
            cx.Reply.Error(name == Default ? "ERR The name mymaster cannot be removed"u8 : "ERR This node's flag --sentinel-name gives that name"u8);
        }
        else
        {
            cx.Reply.Raw(await cx.RunAsync("SENTINEL.NAME"u8.ToArray(), "REMOVE"u8.ToArray(), cx.Args[2]));
        }
    }

    public void Load(KeyspaceView view) =>
        _stored = [.. SystemDatabase.ReadAll(view, Letter).Select(static record => Encoding.ASCII.GetString(record.Key.AsSpan(Letter.Length)))];

    private static void Change(ref WriteContext cx)
    {
        var names = cx.State.Feature<SentinelNames>();
        var adds = cx.Args[1].SequenceEqual("ADD"u8);
        var isThere = names._stored.Contains(Encoding.ASCII.GetString(cx.Args[2]));
        if (!isThere && (!adds || names._stored.Length >= Limits.MonitoredNamesMax))
        {
            cx.Reply.Error(adds ? RespError.Compose("ERR The cluster has "u8, Limits.MonitoredNamesMax, " names already. SENTINEL REMOVE removes one"u8) : Unknown);
            return;
        }

        using var system = new SystemDatabase(cx.Db);
        byte[] key = [.. Letter, .. cx.Args[2]];
        if (adds)
        {
            cx.Db.SetString(key, default);
        }
        else
        {
            _ = cx.Db.Remove(key);
        }

        names.Load(cx.Db);
        cx.Reply.Ok();
    }

    /// <summary>Members often go by names, and Sentinel's scripts by IP addresses. The address that the client has reached counts too.</summary>
    private static async ValueTask<bool> IsMemberAsync(AsyncContext cx, string host, int port)
    {
        string[] hosts =
        [
            .. cx.Node.AddressesOfMembers.Append(cx.Client.LocalAddress).Select(ClusterCommands.Split)
                .Where(address => address.Port == port).Select(static address => address.Host),
        ];
        if (hosts.Length == 0 || hosts.Contains(host, StringComparer.OrdinalIgnoreCase))
        {
            return hosts.Length > 0;
        }

        var found = await Task.WhenAll(hosts.Prepend(host).Select(name => FindAsync(name, cx.Gone)));
        return found.Skip(1).Any(addresses => addresses.Intersect(found[0]).Any());
    }

    /// <returns>None for a name that is unknown.</returns>
    private static async Task<IEnumerable<IPAddress>> FindAsync(string host, CancellationToken gone)
    {
        try
        {
            return Uri.CheckHostName(host) == UriHostNameType.Unknown ? []
                : (await Resolver.FindAsync(host, gone)).Select(static address => address.Unmapped());
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            return [];
        }
    }
}
