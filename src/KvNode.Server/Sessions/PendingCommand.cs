using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>An admitted command that runs outside of a pass. It has a copy of its bytes: the buffer that they came in is gone by then.</summary>
internal sealed class PendingCommand(CommandSpec spec, byte[] raw, bool isSlow = false)
{
    private ArgRange[] _ranges = [];

    public CommandSpec Spec => spec;

    public byte[] Raw => raw;

    /// <summary>It needs a thread that keeps nobody waiting.</summary>
    public bool IsSlow => isSlow;

    /// <summary>Its first queue if it is slow.</summary>
    public SlowQueue Queue => spec switch
    {
        { Routing.IsStatus: true } => SlowQueue.Status,
        ReadCommand or { Routing.IsRepeatable: true } => SlowQueue.Short,
        _ => SlowQueue.Other,
    };

    /// <summary>Of a blocking pop: it has been in the log, and has found nothing. See <see cref="Waiter.HasMissed"/>.</summary>
    public bool HasMissed { get; init; }

    /// <summary>Some of the received bytes behind it. Valid while it runs.</summary>
    public ReadOnlyMemory<byte> Pipeline { get; set; }

    /// <summary>Of a write, once the <see cref="Gate"/> has estimated it on a new view.</summary>
    public CallSize Size { get; set; }

    /// <summary>Of a read: its client takes the reply in pieces.</summary>
    public bool IsStreamed { get; set; } = spec is ReadCommand { Long: not null, ReplyBytes: null };

    /// <summary>Parsed at the first use, which for a slow command is on its own thread.</summary>
    public CommandArgs Args
    {
        get
        {
            if (_ranges.Length == 0)
            {
                Invariant.Check(CommandReader.TryParse(raw, ref _ranges, out _, out _), "a command that was read parses again");
            }

            return new CommandArgs(raw, _ranges);
        }
    }
}
