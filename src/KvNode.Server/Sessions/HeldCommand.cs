using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>A command that has been read and has not run, because it must wait. The parser cannot give it again, and its buffer may be gone after the
/// pass. So this class keeps a copy, and the next pass begins with it.</summary>
internal sealed class HeldCommand
{
    private ArgRange[] _ranges = [];
    private byte[] _bytes = [];
    private int _length;

    /// <summary>The reason for which the command is held; null: none is.</summary>
    public IWait? Wait { get; private set; }

    /// <summary>The row of a read that has passed the gate already; null for a command that will pass it again.</summary>
    public ReadCommand? Admitted { get; private set; }

    /// <summary>A bit for each of the <see cref="RareChecks"/> that the command has waited for, over all the times that it was held.</summary>
    public uint WaitedChecks { get; set; }

    /// <summary>The command counts as a write for CLIENT PAUSE. Only <see cref="PauseCheck"/> sets it.</summary>
    public bool IsWrite { get; set; }

    /// <summary>The limits that the command waits for. Only <see cref="NamespaceCheck"/> sets them.</summary>
    public LimitSet AwaitedLimits { get; set; }

    public void Hold(scoped CommandArgs args, IWait wait, ReadCommand? admitted = null)
    {
        if (_bytes.Length < args.Raw.Length)
        {
            _bytes = new byte[args.Raw.Length];
        }

        // A command that is held once more may lie in this buffer already.
        args.Raw.CopyTo(_bytes);
        _length = args.Raw.Length;
        Wait = wait;
        Admitted = admitted;
    }

    /// <summary>Gives the command back. Its bytes and its row stay until another one is held.</summary>
    public CommandArgs Release()
    {
        _ = CommandReader.TryParse(_bytes.AsSpan(0, _length), ref _ranges, out var args, out _);
        Wait = null;
        if (_bytes.Length > Limits.HeldCommandBytesKept)
        {
            _bytes = [];
        }

        return args;
    }
}
