using System.Text;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using static KvNode.Server.Admin.ClientCommands;

namespace KvNode.Server.Admin;

/// <summary>The subcommands of CLIENT for clients that cache what they read.</summary>
internal static class TrackingCommands
{
    public static CommandSpec[] Subcommands { get; } =
    [
        Row("CACHING", 3, "<YES | NO>", "6.0.0", "Says whether this connection caches what its next command reads.", Caching),
        Row("GETREDIR", 2, "", "6.0.0", "Returns the number of the connection that hears of changed keys; 0: this one, -1: none.",
            (ref LocalContext cx) => cx.Reply.Integer(cx.Client.Info.Redirect)),
        Row("TRACKING", -3, "<ON | OFF> [REDIRECT client-id] [<PREFIX prefix> [<PREFIX prefix> ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]", "6.0.0",
            "Tells this connection when keys that it has cached change, at any node.", Tracking, complexity: "O(1), and O(N) with N prefixes.",
            reach: new() { HeardPrefixes = FindBroadcastPrefixes }),
        Row("TRACKINGINFO", 2, "", "6.2.0", "Returns what this connection has asked for with CLIENT TRACKING.", TrackingInfo),
    ];

    /// <returns>Null: the call turns no BCAST on.</returns>
    private static byte[][]? FindBroadcastPrefixes(CommandArgs args)
    {
        var isBroadcast = false;
        var prefixes = new List<byte[]>();
        for (var i = 3; i < args.Count; i++)
        {
            if (i + 1 < args.Count && Ascii.EqualsIgnoreCase(args[i], "PREFIX"u8))
            {
                prefixes.Add(args[++i].ToArray());
            }
            else
            {
                isBroadcast |= ModeOf(args[i]) == TrackingModes.Broadcast;
            }
        }

        if (!isBroadcast || !Ascii.EqualsIgnoreCase(args[2], "ON"u8))
        {
            return null;
        }

        return prefixes.Count > 0 ? [.. prefixes] : [[]];
    }

    private static void Caching(ref LocalContext cx)
    {
        var isYes = Ascii.EqualsIgnoreCase(cx.Args[2], "YES"u8);
        if (cx.Client.Info.Tracking?.Options is not { } options || !(options.Has(TrackingModes.OptIn) || options.Has(TrackingModes.OptOut)))
        {
            cx.Reply.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"u8);
        }
        else if (!isYes && !Ascii.EqualsIgnoreCase(cx.Args[2], "NO"u8))
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (!options.Has(isYes ? TrackingModes.OptIn : TrackingModes.OptOut))
        {
            cx.Reply.Error(isYes ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."u8
                : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."u8);
        }
        else
        {
            cx.Client.Tracking.IsCaching = isYes;
            cx.Reply.Ok();
        }
    }

    private static void Tracking(ref LocalContext cx)
    {
        var isOn = Ascii.EqualsIgnoreCase(cx.Args[2], "ON"u8);
        if (ReadOptions(ref cx) is not { } options)
        {
            return;
        }

        if (!isOn && !Ascii.EqualsIgnoreCase(cx.Args[2], "OFF"u8))
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (!isOn)
        {
            cx.Client.Info.EndTracking();
            cx.Reply.Ok();
        }
        else if (Problem(cx.Client.Info.Tracking?.Options, options) is { Length: > 0 } problem)
        {
            cx.Reply.Error(Encoding.Latin1.GetBytes($"ERR {problem}"));
        }
        else
        {
            TurnOn(ref cx, options);
        }
    }

    private static void TurnOn(ref LocalContext cx, TrackingOptions options)
    {
        var client = cx.Client.Tracking;
        if (options.Has(TrackingModes.Broadcast))
        {
            // Without prefixes the client hears of all keys.
            byte[][] added = options.Prefixes is [] ? [[]] : options.Prefixes;
            if (!cx.Node.Channels.Tracking.HasRoomFor(added.Length))
            {
                cx.Reply.Error("ERR the clients of this node follow too many prefixes"u8);
                return;
            }

            var names = (client.Options?.Prefixes ?? []).Concat(added).Select(Encoding.Latin1.GetString).ToHashSet(StringComparer.Ordinal);
            options = options with { Prefixes = [.. names.Order(StringComparer.Ordinal).Select(Encoding.Latin1.GetBytes)] };
        }

        client.TurnOn(options);
        cx.Client.EndTurn();
        cx.Reply.Ok();
    }

    /// <returns>Null after the error has been written.</returns>
    private static TrackingOptions? ReadOptions(ref LocalContext cx)
    {
        var modes = TrackingModes.None;
        var redirect = 0L;
        var prefixes = new List<byte[]>();
        for (var i = 3; i < cx.Args.Count; i++)
        {
            var hasNext = i + 1 < cx.Args.Count;
            if (ModeOf(cx.Args[i]) is not TrackingModes.None and var mode)
            {
                modes |= mode;
            }
            else if (hasNext && Ascii.EqualsIgnoreCase(cx.Args[i], "PREFIX"u8) && cx.Args[i + 1].Length <= Limits.ChannelBytesMax)
            {
                prefixes.Add(cx.Args[++i].ToArray());
            }
            else if (!hasNext || !Ascii.EqualsIgnoreCase(cx.Args[i], "REDIRECT"u8))
            {
                cx.Reply.Error(RespError.Syntax);
                return null;
            }
            else if (!TryReadRedirect(ref cx, cx.Args[++i], ref redirect))
            {
                return null;
            }
        }

        return new TrackingOptions(modes, redirect, [.. prefixes]);
    }

    private static TrackingModes ModeOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "BCAST"u8) ? TrackingModes.Broadcast
        : Ascii.EqualsIgnoreCase(word, "OPTIN"u8) ? TrackingModes.OptIn
        : Ascii.EqualsIgnoreCase(word, "OPTOUT"u8) ? TrackingModes.OptOut
        : Ascii.EqualsIgnoreCase(word, "NOLOOP"u8) ? TrackingModes.NoLoop
        : TrackingModes.None;

    private static bool TryReadRedirect(ref LocalContext cx, ReadOnlySpan<byte> word, ref long redirect)
    {
        if (redirect != 0)
        {
            return cx.Reply.Refuse("ERR A client can only redirect to a single other client"u8);
        }

        if (!CommandNumbers.TryParse(word, out redirect))
        {
            return cx.Reply.Refuse(RespError.NotInteger);
        }

        return cx.Node.Channels.Tracking.Find(redirect) is not null
            || cx.Reply.Refuse("ERR The client ID you want redirect to does not exist"u8);
    }

    /// <summary>Why these options cannot follow the present ones; empty if they can.</summary>
    private static string Problem(TrackingOptions? present, TrackingOptions next)
    {
        var isBroadcast = next.Has(TrackingModes.Broadcast);
        var (optIn, optOut) = (next.Has(TrackingModes.OptIn), next.Has(TrackingModes.OptOut));
        return !isBroadcast && next.Prefixes.Length > 0 ? "PREFIX option requires BCAST mode to be enabled"
            : present is not null && present.Has(TrackingModes.Broadcast) != isBroadcast
                ? "You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
            : isBroadcast && (optIn || optOut) ? "OPTIN and OPTOUT are not compatible with BCAST"
            : optIn && optOut ? "You can't specify both OPTIN mode and OPTOUT mode"
            : present is not null && ((optIn && present.Has(TrackingModes.OptOut)) || (optOut && present.Has(TrackingModes.OptIn)))
                ? "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
            : Overlap(present?.Prefixes ?? [], next.Prefixes);
    }

    private static string Overlap(byte[][] present, byte[][] next)
    {
        for (var i = 0; i < next.Length; i++)
        {
            var (other, kind) = present.FirstOrDefault(prefix => Overlaps(prefix, next[i])) is { } old ? (old, "an existing prefix")
                : (next.Skip(i + 1).FirstOrDefault(prefix => Overlaps(prefix, next[i])), "another provided prefix");
            if (other is not null)
            {
                return $"Prefix '{Encoding.Latin1.GetString(next[i])}' overlaps with {kind} '{Encoding.Latin1.GetString(other)}'. "
                    + "Prefixes for a single client must not overlap.";
            }
        }

        return "";
    }

    private static bool Overlaps(byte[] first, byte[] second) => first.AsSpan().StartsWith(second) || second.AsSpan().StartsWith(first);

    private static void TrackingInfo(ref LocalContext cx)
    {
        var client = cx.Client.Info.Tracking;
        var options = client?.Options;
        cx.Reply.MapHeader(3);
        cx.Reply.Bulk("flags"u8);
        string[] flags = options is null ? ["off"] :
        [
            "on",
            .. options.Has(TrackingModes.Broadcast) ? ["bcast"] : (string[])[],
            .. options.Has(TrackingModes.OptIn) ? ["optin", .. client!.IsCaching == true ? ["caching-yes"] : (string[])[]] : (string[])[],
            .. options.Has(TrackingModes.OptOut) ? ["optout", .. client!.IsCaching == false ? ["caching-no"] : (string[])[]] : (string[])[],
            .. options.Has(TrackingModes.NoLoop) ? ["noloop"] : (string[])[],
            .. client!.IsRedirectBroken ? ["broken_redirect"] : (string[])[],
        ];
        cx.Reply.Bulks(flags, Encoding.ASCII, isSet: true);
        cx.Reply.Pair("redirect"u8, cx.Client.Info.Redirect);
        cx.Reply.Bulk("prefixes"u8);
        cx.Reply.Bulks(options?.Prefixes ?? []);
    }
}
