using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The reason why a <see cref="HeldCommand"/> waits.</summary>
internal enum HoldReason
{
    /// <summary>No command is held.</summary>
    None,

    /// <summary>The <see cref="StartupGate"/> is closed. The command still has the name that its client sent.</summary>
    Startup,

    /// <summary>Its pages are not in memory.</summary>
    ColdPages,

    /// <summary>The replies before it, and the end of CLIENT PAUSE if there is one.</summary>
    Pause,

    /// <summary>This node's state refuses it, and may be behind. Or its slot is being handed over.</summary>
    CatchUp,

    /// <summary>The replies before it, and the moves of waiting clients that earlier writes have set off: see <see cref="WaitingMoves"/>.</summary>
    Moves,

    /// <summary>It is an admitted read, and waits for its loop's read barrier: see <see cref="ReadRounds"/>.</summary>
    Round,

    /// <summary>It is an admitted read that has met a cold page, and waits for it.</summary>
    Fetch,
}

/// <summary>A command that has been read and has not run. The next pass begins with it: as if it had just come, unless it is admitted.</summary>
internal sealed class HeldCommand
{
    private ArgRange[] _ranges = [];
    private byte[] _bytes = [];
    private int _length;

    public HoldReason Reason { get; private set; }

    /// <summary>The row of a command that is held with <see cref="HoldReason.Round"/> or <see cref="HoldReason.Fetch"/>.</summary>
    public ReadCommand? Admitted { get; private set; }

    /// <summary>How often the read of <see cref="HoldReason.Fetch"/> has waited for pages, this time included.</summary>
    public int Fetches { get; private set; }

    public void HoldForFetch(ReadCommand command, CommandArgs args, int fetches)
    {
        Hold(args, HoldReason.Fetch);
        Admitted = command;
        Fetches = fetches;
    }

    public void HoldForRound(ReadCommand command, CommandArgs args)
    {
        Hold(args, HoldReason.Round);
        Admitted = command;
    }

    public void Hold(CommandArgs args, HoldReason reason)
    {
        // A command that is held once more may lie in this buffer already.
        _bytes = _bytes.Length < args.Raw.Length ? new byte[args.Raw.Length] : _bytes;
        args.Raw.CopyTo(_bytes);
        (_length, Reason) = (args.Raw.Length, reason);
    }

    /// <summary>Gives the command back. Its bytes stay until another one is held.</summary>
    public CommandArgs Release()
    {
        _ = CommandReader.TryParse(_bytes.AsSpan(0, _length), ref _ranges, out var args, out _);
        Reason = HoldReason.None;
        _bytes = _bytes.Length > Limits.HeldCommandBytesKept ? [] : _bytes;
        return args;
    }
}
