using KvNode.Commands.Table.Shards;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The parts of one client's front that its ways share. A way answers one command, while no other is in flight.</summary>
internal sealed record FrontParts(
    Fronts Fronts, Session Session, FrontOutput Output, MessageOutlet Messages, ClientChannels Channels, Exchange Exchange, Forwarder Forwarder)
{
    public ShardRoutes Routes => Fronts.Routes;

    /// <summary>For the keys that commands name. It has the prefixes before the first MEET too, because a transaction may be queued before it and run after it.</summary>
    public KeyScope Scope
    {
        get
        {
            var (store, state) = (Session.Services.Store, Session.Services.Executor.State);
            return new(SlotTable.Of(store)?.Rule ?? state.SpreadKeys, Session.Info.Database, state.LooseKeys);
        }
    }

    /// <summary>For the keys that commands find. A cluster without shards has no anchor slot to cover.</summary>
    public KeyScope ScopeOfLists => Scope with { Rule = Routes.Rule };

    /// <summary>CLIENT CACHING as the client has sent it before the present command; empty: it has not. Each part of the command needs it.</summary>
    public byte[] Caching { get; set; } = [];

    /// <summary>Answers with an error that one cluster would not have given.</summary>
    public void Refuse(string error) => Output.Reply(ErrorOf(error));

    /// <inheritdoc cref="FrontOutput.ErrorOfShards"/>
    public ReadOnlySpan<byte> ErrorOf(string error)
    {
        if (error.StartsWith("CROSSSLOT", StringComparison.Ordinal))
        {
            _ = Interlocked.Increment(ref Session.Services.Stats.CrossSlotCommands);
        }

        return Output.ErrorOfShards(error);
    }

    /// <summary>Runs one command, and returns its reply to the caller.</summary>
    /// <param name="request">Its shard or its slot.</param>
    public async ValueTask<byte[]> AskAsync(Request request, byte[] command)
    {
        using var pipeline = new Pipeline();
        _ = pipeline.Add(request, command);
        await Forwarder.RunAsync(pipeline, emits: false);
        return pipeline.ReplyOf(0).ToArray();
    }

    /// <summary>Runs one command, and gives the client its reply.</summary>
    /// <inheritdoc cref="AskAsync" path="/param"/>
    public async ValueTask ForwardAsync(Request request, byte[] command)
    {
        using var pipeline = new Pipeline();
        _ = pipeline.Add(request with { IsMuted = Output.IsMuted, LeadingReplies = Caching.Length > 0 ? 1 : 0 }, command, Caching);
        await Forwarder.RunAsync(pipeline, emits: true);
    }
}
