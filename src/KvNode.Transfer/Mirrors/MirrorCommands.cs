using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Mirrors;

/// <summary>A prefix of keys that two clusters share.</summary>
internal static class MirrorCommands
{
    // Of ADD.
    private const int FirstOption = 5;
    private const int LastOption = 7;

    /// <summary>Commands of RAFT.</summary>
    public static CommandSpec[] Table { get; } =
    [
        new AsyncCommand("RAFT|MIRROR", -3, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Stale, "raft",
            "Shares the keys with a prefix with another cluster, lists such mirrors, or ends one. Clusters give each other EXCHANGE.", RunAsync)
        {
            Syntax = "<ADD url prefix [REPLACE | BOTH [WINS <HERE | THERE>]] | LIST | REMOVE prefix | EXCHANGE message>",
            Complexity = "O(N) where N is the number of keys that the other cluster lacks.",
            Reach = new() { NeedsAllKeys = static _ => true, HasAllDatabases = true },
            Check = Fits,
            Routing = new() { CatchesUp = static args => !Is(args, 2, "EXCHANGE"u8), Crossing = Crossing.DataPort },

            // The address has a password in it.
            IsSecret = static (args, at) => (at == 3 && args.IsBehind(at, "ADD"u8)) || (!Is(args, 2, "EXCHANGE"u8) && args[at].IndexOf("://"u8) >= 0),
        },
    ];

    private static bool Fits(CommandArgs args, RespWriter reply)
    {
        var words = Is(args, 2, "LIST"u8) ? 3 : Is(args, 2, "REMOVE"u8) || Is(args, 2, "EXCHANGE"u8) ? 4
            : Is(args, 2, "ADD"u8) ? Math.Clamp(args.Count, FirstOption, LastOption + 1) : 0;
        if (words == 0)
        {
            RespError.UnknownSubcommand(reply, args[0], Encoding.Latin1.GetBytes(Passwords.Hide(Encoding.Latin1.GetString(args[2]))));
            return false;
        }

        if (words != args.Count || ReadOptions(OptionsOf(args)) is null)
        {
            return reply.Refuse(RespError.Syntax);
        }

        return words < 4 || Is(args, 2, "EXCHANGE"u8) || args[words == 4 ? 3 : 4].Length <= TransferLimits.MirrorPrefixBytesMax
            || reply.Refuse(RespError.Compose("ERR a prefix has at most "u8, TransferLimits.MirrorPrefixBytesMax, " bytes"u8));
    }

    /// <returns>Null: these are no options.</returns>
    private static (MirrorDirection Direction, MirrorWinner Winner)? ReadOptions(params ReadOnlySpan<string> words) => words switch
    {
        [] or ["REPLACE"] => (MirrorDirection.Out, MirrorWinner.Later),
        ["BOTH"] => (MirrorDirection.Both, MirrorWinner.Later),
        ["BOTH", "WINS", "HERE"] => (MirrorDirection.Both, MirrorWinner.Here),
        ["BOTH", "WINS", "THERE"] => (MirrorDirection.Both, MirrorWinner.There),
        _ => null,
    };

    private static string[] OptionsOf(CommandArgs args)
    {
        var options = new string[Math.Max(0, args.Count - FirstOption)];
        for (var i = 0; i < options.Length; i++)
        {
            options[i] = WordOf(args[i + FirstOption]);
        }

        return options;
    }

    private static string WordOf(ReadOnlySpan<byte> word) => Encoding.ASCII.GetString(word).ToUpperInvariant();

    private static bool Is(CommandArgs args, int index, ReadOnlySpan<byte> word) => index < args.Count && Ascii.EqualsIgnoreCase(args[index], word);

    private static async ValueTask RunAsync(AsyncContext cx)
    {
        switch (cx.Args[2][0] | 0x20)
        {
            case 'a':
                await AddAsync(cx);
                break;
            case 'l':
                List(cx);
                break;
            case 'r':
                cx.Reply.Raw(await cx.RunAsync("MIRROR.REMOVE"u8.ToArray(), cx.Args[3]));
                break;
            default:
                await MirrorExchange.RunAsync(cx, cx.Args[3]);
                break;
        }
    }

    private static async ValueTask AddAsync(AsyncContext cx)
    {
        var url = Encoding.UTF8.GetString(cx.Args[3]);
        if (MirrorAddress.Parse(url) is not { HasCutLogin: false } address)
        {
            cx.Reply.Error(
                "ERR a mirror needs the address of the other site's HTTP interface: http[s]://[user:password@]host[:port], with %2F, %3F and %23 for /, ? and # in a password"u8);
            return;
        }

        var (direction, winner) = ReadOptions([.. cx.Args[FirstOption..].Select(static word => WordOf(word))])!.Value;
        var mustKeepKeys = cx.Args.Length == FirstOption;
        OtherSite? other;
        try
        {
            other = await OtherSite.AskAsync(cx.Node, address, cx.Args[4], needsKeys: mustKeepKeys, cx.Gone);
        }
        catch (MirrorRefusedException e)
        {
            RespError.Because(cx.Reply, $"{address} refuses: {e.Message}");
            return;
        }

        var problem = other?.Name == cx.Node.Site ? $"{address} is this cluster itself" : null;
        problem ??= other?.Facts is { } facts ? SiteFacts.ProblemOfEviction(cx.Node, cx.Args[4], direction, facts.Evicts) : null;
        problem ??= mustKeepKeys ? ProblemOfKeys(cx.Node, cx.Args[4], url, other) : null;
        if (problem is not null)
        {
            RespError.Because(cx.Reply, problem);
            return;
        }

        // A mirror whose other site does not answer begins when the link is there again.
        cx.Reply.Raw(await cx.RunAsync(
            "MIRROR.BEGIN"u8.ToArray(), cx.Args[4], cx.Args[3], CommandNumbers.Text((int)direction), CommandNumbers.Text((int)winner),
            Encoding.ASCII.GetBytes(cx.Node.Site), [],
            other is { IsRedis: true } ? Encoding.ASCII.GetBytes(Mirror.RedisSite) : []));
    }

    /// <summary>Says why a one-way mirror could destroy keys of the other site; null: that site has none, or has them from this mirror.</summary>
    /// <param name="other">Null: it does not answer.</param>
    private static string? ProblemOfKeys(IFeatureHost host, byte[] prefix, string url, OtherSite? other)
    {
        using var view = host.OpenView();
        if (Mirror.Find(view, prefix) is { Direction: MirrorDirection.Out } present && (present.Url == url || other?.IsPartnerOf(present) == true))
        {
            return null;
        }

        const string Harm = "a one-way mirror deletes or overwrites them. Add REPLACE to allow that, or BOTH to keep the keys of both sites";
        return other switch
        {
            null => $"the other site does not answer. If it has keys with this prefix, {Harm}",
            { Facts: null } => $"the other site has no leader, so it does not tell whether it has keys with this prefix. If it has, {Harm}",
            { Facts.HasKeys: true } => $"the other site has keys with this prefix, and {Harm}",
            _ => null,
        };
    }

    private static void List(AsyncContext cx)
    {
        var reports = MirrorReport.All(cx.Node);
        cx.Reply.ArrayHeader(reports.Count);
        foreach (var report in reports)
        {
            (string Name, string Value)[] fields = [.. report.Fields];
            cx.Reply.MapHeader(fields.Length + 1);
            cx.Reply.Pair("prefix"u8, report.Mirror.Prefix);
            foreach (var (name, value) in fields)
            {
                cx.Reply.Bulk(Encoding.ASCII.GetBytes(name));
                cx.Reply.Bulk(Encoding.UTF8.GetBytes(value));
            }
        }
    }
}
