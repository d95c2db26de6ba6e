using KvNode.Commands.PubSub;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Messages to whoever listens. In a cluster PUBLISH goes through the log, so all nodes' subscribers get messages in one order.</summary>
internal static class PubSubCommands
{
    private const CommandFlags Anytime = CommandFlags.PubSub | CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Listening = Anytime | CommandFlags.NoScript;

    public static CommandSpec[] Table { get; } =
    [
        Subscribe("SUBSCRIBE", "channel", "Listens to channels.", TopicKind.Channel),
        Unsubscribe("UNSUBSCRIBE", "channel", "Stops listening to channels, or to all of them.", TopicKind.Channel),
        Subscribe("PSUBSCRIBE", "pattern", "Listens to all channels whose names match.", TopicKind.Pattern),
        Unsubscribe("PUNSUBSCRIBE", "pattern", "Stops listening by patterns, or by all of them.", TopicKind.Pattern),
        Subscribe("SSUBSCRIBE", "shardchannel", "Listens to shard channels.", TopicKind.ShardChannel),
        Unsubscribe("SUNSUBSCRIBE", "shardchannel", "Stops listening to shard channels, or to all of them.", TopicKind.ShardChannel),
        new WriteCommand("PUBLISH", 3, KeySpec.None, Anytime | CommandFlags.Fast, "pubsub",
            "Sends a message to all that listen to the channel, at any node.",
            (ref WriteContext cx) => Publish(ref cx, TopicKind.Channel))
        {
            Syntax = "channel message",
            Since = "2.0.0",
            Complexity = "O(N+M) where N is the number of subscribers and M the number of patterns that any client listens by.",
            Check = static (args, reply) => Fits(args[1], TopicKind.Channel, reply),
            Routing = new() { Publishes = TopicKind.Channel, Crossing = Crossing.Messages },
            Event = KeyEvent.None,
            Budget = BudgetRule.Never,
            Space = SpaceUse.Frees,
        },
        new WriteCommand("SPUBLISH", 3, KeySpec.At(1), Anytime | CommandFlags.Fast, "pubsub",
            "Sends a message to all that listen to the shard channel, at any node.",
            (ref WriteContext cx) => Publish(ref cx, TopicKind.ShardChannel))
        {
            Syntax = "shardchannel message",
            Since = "7.0.0",
            Complexity = "O(N) where N is the number of subscribers.",
            KeyAccess = KeyAccess.NotKey,
            Budget = BudgetRule.Never,
            Check = static (args, reply) => Fits(args[1], TopicKind.ShardChannel, reply),
            Routing = new() { Publishes = TopicKind.ShardChannel },
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
        },
        new ContainerCommand("PUBSUB", "pubsub", "Channels and their subscribers.")
        {
            Since = "2.8.0",
            Subcommands = Subcommands(),
        },
    ];

    /// <summary>The rows of the Sentinel port. Its messages are in no log, so a subscriber waits for no leader.</summary>
    public static CommandSpec[] OfSentinel() =>
    [
        Subscribe("SUBSCRIBE", "channel", "Listens to Sentinel's channels.", TopicKind.Channel, isAfterWrites: false),
        Subscribe("PSUBSCRIBE", "pattern", "Listens to those whose names match.", TopicKind.Pattern, isAfterWrites: false),
        .. Table.Where(static row => row.Name is "UNSUBSCRIBE" or "PUNSUBSCRIBE"),
    ];

    private static LocalCommand Subscribe(string name, string operand, string summary, TopicKind kind, bool isAfterWrites = true) =>
        new(name, -2, Listening, "pubsub", summary, (ref LocalContext cx) => Run(ref cx, kind, Subscribe), KeysOf(kind))
        {
            Syntax = $"{operand} [{operand} ...]",
            Since = kind == TopicKind.ShardChannel ? "7.0.0" : "2.0.0",
            Complexity = "O(N) where N is the number of names.",
            KeyAccess = kind == TopicKind.ShardChannel ? KeyAccess.NotKey : KeyAccess.None,
            IsAfterWrites = isAfterWrites,
            Routing = new() { IsForSubscribers = true, Topics = kind, Crossing = Crossing.Subscription },
        };

    private static LocalCommand Unsubscribe(string name, string operand, string summary, TopicKind kind) =>
        new(name, -1, Listening, "pubsub", summary, (ref LocalContext cx) => Run(ref cx, kind, Unsubscribe), KeysOf(kind))
        {
            Syntax = $"[{operand} [{operand} ...]]",
            Since = kind == TopicKind.ShardChannel ? "7.0.0" : "2.0.0",
            Complexity = "O(N) where N is the number of names.",
            KeyAccess = kind == TopicKind.ShardChannel ? KeyAccess.NotKey : KeyAccess.None,
            Routing = new() { IsForSubscribers = true, Topics = kind, Crossing = Crossing.Subscription },
        };

    private static KeySpec KeysOf(TopicKind kind) => kind == TopicKind.ShardChannel ? KeySpec.From(1) : KeySpec.None;

    private static Crossing CrossingOf(TopicKind kind) => kind == TopicKind.ShardChannel ? Crossing.ShardChannels : Crossing.Messages;

    private static CommandSpec[] Subcommands() =>
    [
        Names("PUBSUB|CHANNELS", "Lists the channels with subscribers.", "2.8.0", TopicKind.Channel),
        new LocalCommand("PUBSUB|NUMPAT", 2, Anytime, "pubsub", "Returns the number of patterns that clients listen by.",
            (ref LocalContext cx) => cx.Reply.Integer(cx.Node.Channels.Count(TopicKind.Pattern)))
        {
            RunInScript = static (_, view, reply) => reply.Integer(SubscriberRecords.Topics(view, TopicKind.Pattern).Count),
            Routing = new() { Crossing = Crossing.Messages },
        },
        Counts("PUBSUB|NUMSUB", "channel", "Returns the number of subscribers of channels.", "2.8.0", TopicKind.Channel),
        Names("PUBSUB|SHARDCHANNELS", "Lists the shard channels with subscribers.", "7.0.0", TopicKind.ShardChannel),
        Counts("PUBSUB|SHARDNUMSUB", "shardchannel", "Returns the number of subscribers of shard channels.", "7.0.0",
            TopicKind.ShardChannel),
        CommandHelp.Row("PUBSUB", "pubsub", "6.2.0"),
    ];

    private static LocalCommand Names(string name, string summary, string since, TopicKind kind) =>
        new(name, -2, Anytime | CommandFlags.Slow, "pubsub", summary, (ref LocalContext cx) => List(cx.Args, cx.Reply, cx.Node.Channels.NamesOf(kind), meter: null))
        {
            Syntax = "[pattern]",
            Reach = new() { Strict = args => kind == TopicKind.Channel && MayShowKeys(args) ? StrictNeed.AllData : StrictNeed.None },
            Since = since,
            Complexity = "O(N) where N is the number of channels.",
            Routing = new()
            {
                IsRepeatable = true,
                Crossing = CrossingOf(kind),
                IsShortNow = (node, _) => node.Channels.HasFewNames(kind, Limits.PromptChannelsMax, Limits.PromptChannelBytesMax),
            },
            RunInScript = (args, view, reply) => List(args, reply, [.. SubscriberRecords.Topics(view, kind).Keys], view.Meter),
        };

    private static LocalCommand Counts(string name, string operand, string summary, string since, TopicKind kind) =>
        new(name, -2, Anytime, "pubsub", summary, (ref LocalContext cx) => Count(ref cx, kind))
        {
            Syntax = $"[{operand} [{operand} ...]]",
            Since = since,
            Complexity = "O(N) where N is the number of names.",
            RunInScript = (args, view, reply) => CountInScript(args, view, reply, kind),
            Routing = new() { Crossing = CrossingOf(kind) },
        };

    private delegate void TopicHandler(ref LocalContext cx, TopicKind kind);

    private static void Run(ref LocalContext cx, TopicKind kind, TopicHandler change)
    {
        change(ref cx, kind);
        cx.Client.Subscriptions.Notify();
    }

    /// <summary>One reply for each name, as Redis gives them.</summary>
    private static void Subscribe(ref LocalContext cx, TopicKind kind)
    {
        // The first is up to a second old. A worker that is disconnected when jobs flow again drops the job that it has just got.
        if (cx.Node.Channels.IsCutOff && cx.Control.Status is { IsRemoved: true } or { IsLeftBehind: true })
        {
            // Some clients would not try again after an error.
            cx.Client.CloseAfterReply();
            return;
        }

        for (var i = 1; i < cx.Args.Count; i++)
        {
            if (!Fits(cx.Args[i], kind, cx.Reply))
            {
                return;
            }

            if (!cx.Client.Subscriptions.TryAdd(kind, cx.Args[i]))
            {
                cx.Reply.Error("ERR too many subscriptions: this client's channels, or all clients' patterns, take too much"u8);
                return;
            }

            Confirm(ref cx, kind, isEnd: false);
            cx.Reply.Bulk(cx.Args[i]);
            cx.Reply.Integer(Shown(cx.Client.Subscriptions, kind));
        }

        // The slot may have left since the gate has looked.
        if (kind == TopicKind.ShardChannel && SlotTable.Of(cx.Node.Store) is { } slots && !slots.ServesChannel(cx.Args[1]))
        {
            cx.Node.Channels.EndShardChannels(slots.ServesChannel);
        }
    }

    private static void Unsubscribe(ref LocalContext cx, TopicKind kind)
    {
        var subscriptions = cx.Client.Subscriptions;
        if (cx.Args.Count > 1)
        {
            for (var i = 1; i < cx.Args.Count; i++)
            {
                Unsubscribe(ref cx, kind, cx.Args[i]);
            }

            return;
        }

        var names = subscriptions.Names(kind);
        foreach (var name in names)
        {
            Unsubscribe(ref cx, kind, name);
        }

        if (names.Length == 0)
        {
            Confirm(ref cx, kind, isEnd: true);
            cx.Reply.Null();
            cx.Reply.Integer(Shown(subscriptions, kind));
        }
    }

    private static void Unsubscribe(ref LocalContext cx, TopicKind kind, ReadOnlySpan<byte> name)
    {
        cx.Client.Subscriptions.Remove(kind, name);
        Confirm(ref cx, kind, isEnd: true);
        cx.Reply.Bulk(name);
        cx.Reply.Integer(Shown(cx.Client.Subscriptions, kind));
    }

    private static void Confirm(ref LocalContext cx, TopicKind kind, bool isEnd)
    {
        cx.Reply.PushHeader(3);
        cx.Reply.Bulk((kind, isEnd) switch
        {
            (TopicKind.Channel, false) => "subscribe"u8,
            (TopicKind.Channel, true) => "unsubscribe"u8,
            (TopicKind.Pattern, false) => "psubscribe"u8,
            (TopicKind.Pattern, true) => "punsubscribe"u8,
            (_, false) => "ssubscribe"u8,
            _ => "sunsubscribe"u8,
        });
    }

    /// <summary>Redis counts channels and patterns together, and shard channels by themselves.</summary>
    private static int Shown(Subscriptions subscriptions, TopicKind kind) => kind == TopicKind.ShardChannel
        ? subscriptions.Count(kind)
        : subscriptions.Count(TopicKind.Channel) + subscriptions.Count(TopicKind.Pattern);

    private static bool Fits(ReadOnlySpan<byte> name, TopicKind kind, RespWriter reply)
    {
        if (kind == TopicKind.Pattern)
        {
            return CommandGlob.Fits(name, reply);
        }

        return name.Length <= Limits.ChannelBytesMax
            || reply.RefuseOverLimit(RespError.Compose("ERR the name of a channel is longer than "u8, Limits.ChannelBytesMax, " bytes"u8));
    }

    private static void Publish(ref WriteContext cx, TopicKind kind)
    {
        if (kind == TopicKind.Channel)
        {
            cx.State.Sink?.Publish(cx.Args[1], cx.Args[2]);
            cx.Channels.PassOn(cx.Args[1], cx.Args[2]);
        }

        cx.Reply.Integer(cx.Channels.Publish(kind, cx.Args[1], cx.Args[2]));
    }

    /// <summary>A channel of keyspace events has a key in its name.</summary>
    private static bool MayShowKeys(CommandArgs args)
    {
        var prefix = args.Count > 2 ? KeyPattern.PrefixOf(args[2]) : [];
        return "__keyspace@"u8.StartsWith(prefix) || prefix.AsSpan().StartsWith("__keyspace@"u8);
    }

    /// <param name="meter">Null outside of a script.</param>
    private static void List(CommandArgs args, RespWriter reply, byte[][] names, WorkMeter? meter)
    {
        if (args.Count > 3)
        {
            RespError.WrongSubcommandArity(reply, "PUBSUB"u8, args[1]);
            return;
        }

        if (args.Count == 3 && !CommandGlob.Fits(args[2], reply))
        {
            return;
        }

        if (args.Count == 3)
        {
            var matcher = new KeyMatcher(args[2]);
            meter?.Compute(names.Sum(name => matcher.StepsFor(name.Length)));
            names = Array.FindAll(names, name => matcher.Matches(name));
        }

        reply.Bulks(names);
    }

    private static void CountInScript(CommandArgs args, KeyspaceView view, RespWriter reply, TopicKind kind)
    {
        var registrations = SubscriberRecords.Registrations(view);
        reply.ArrayHeader(2 * (args.Count - 2));
        for (var i = 2; i < args.Count; i++)
        {
            reply.Bulk(args[i]);
            reply.Integer(SubscriberRecords.SubscribersOf(view, registrations, kind, args[i]));
        }
    }

    private static void Count(ref LocalContext cx, TopicKind kind)
    {
        cx.Reply.ArrayHeader(2 * (cx.Args.Count - 2));
        for (var i = 2; i < cx.Args.Count; i++)
        {
            cx.Reply.Bulk(cx.Args[i]);
            cx.Reply.Integer(cx.Node.Channels.SubscribersOf(kind, cx.Args[i]));
        }
    }
}
