namespace KvNode.Server.Front;

/// <summary>The state of a <see cref="Request"/>.</summary>
internal enum Fate : byte
{
    /// <summary>It is to be sent, for the first time or again.</summary>
    Unsent,

    Sent,

    /// <summary>It has its reply, which may be an error.</summary>
    Answered,

    /// <summary>It has certainly not run: its slot has moved, or no session has seen it.</summary>
    Refused,

    /// <summary>Its channel has closed before the reply. It may have run, or may still run.</summary>
    Lost,

    /// <summary>It has had no effect, and cannot be repeated, because a command after it may have run.</summary>
    Overtaken,
}

/// <summary>One command, one part of a command, or one transaction on its way through the front. A mutable struct: keep it in its <see cref="Pipeline"/>.</summary>
internal struct Request()
{
    public const int NoSlot = -1;

    /// <summary><see cref="NoSlot"/>: its <see cref="Shard"/> is fixed.</summary>
    public int Slot { get; set; } = NoSlot;

    public ulong Shard { get; set; }

    /// <summary>The request has no slot, and still needs the state of its shard. Other requests without a slot concern only the node or the connection.</summary>
    public bool IsForShard { get; init; }

    public bool IsWrite { get; set; }

    /// <summary>The request has no effect except through its shard's log. So the shard can tell its outcome after its link has broken.</summary>
    public bool IsLogged { get; init; }

    /// <summary>It keeps its order only with the requests of its own slot.</summary>
    public bool IsLoose { get; init; }

    /// <inheritdoc cref="Commands.Table.Shards.CallKeys.IsPlainRead"/>
    public bool IsPlainRead { get; init; }

    /// <summary>PUBLISH or SPUBLISH. As at any node, it answers 0 if nobody is known to have got the message, because many programs end on an error.</summary>
    public bool IsPublish { get; init; }

    /// <summary>EVALSHA, whose script another shard may have.</summary>
    public bool NamesScript { get; set; }

    /// <summary>The client wants no reply.</summary>
    public bool IsMuted { get; init; }

    /// <summary>So many replies come before the one that counts, such as those of MULTI and of the queued commands.</summary>
    public int LeadingReplies { get; init; }

    public Fate Fate { get; set; }

    /// <summary>Its reply is an error that says that it has had no effect. That is final, also if a request before it is sent again.</summary>
    public bool HasFailed { get; set; }

    /// <summary>Its shard has aborted the transaction, because it knows no owner of the slot.</summary>
    public bool IsAbortedAsOwnerless { get; set; }
}
