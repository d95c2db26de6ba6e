using KvNode.Protocol.Resp;

namespace KvNode.Shards.Copy;

/// <summary>Cuts commands into pieces. A piece ends between two writes of the source if it can. One thread at a time.</summary>
/// <param name="send">Takes a piece, and may wait.</param>
internal sealed class PieceWriter(Action<byte[]> send) : IDisposable
{
    /// <summary>A longer string does not go by <see cref="Put"/>. With the longest key it fits behind a piece that is not full.</summary>
    public const int PutBytesMax = 32 * 1024;

    private const int CommandsBytesMax = ShardLimits.CopyPieceBytesMax - Piece.HeaderBytes;
    private const int AtBytesMax = 64;

    private readonly RespWriter _commands = new();
    private long _revision;
    private long _sentBytes;

    // The piece has the AT of that revision.
    private bool _isStamped;

    /// <summary>The source's clock at a moment whose changes are all written.</summary>
    public long ClockMs { get; set; }

    /// <summary>The length of all commands so far.</summary>
    public long Bytes => _sentBytes + _commands.Length;

    public void Dispose() => _commands.Dispose();

    /// <summary>The next commands belong to the write with this revision.</summary>
    public void At(long revision)
    {
        FlushIfFull();
        (_revision, _isStamped) = (revision, false);
    }

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long revision, long expireAtMs)
    {
        FlushIfFull();
        _commands.Raw("*4\r\n$3\r\nPUT\r\n"u8);
        Piece.WritePut(_commands, key, value, revision, expireAtMs);
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        FlushIfFull();
        _commands.Command(Piece.Delete, key);
    }

    /// <summary>Adds one command of any length.</summary>
    public void Add(ReadOnlySpan<byte> command)
    {
        if ((long)_commands.Length + AtBytesMax + command.Length > CommandsBytesMax)
        {
            Flush();
        }

        if (!_isStamped)
        {
            _commands.Command(Piece.At, CommandNumbers.Text(_revision, stackalloc byte[CommandNumbers.TextBytesMax]));
            _isStamped = true;
        }

        for (var room = CommandsBytesMax - _commands.Length; command.Length > room; room = CommandsBytesMax)
        {
            _commands.Raw(command[..room]);
            command = command[room..];
            Send(PieceKind.Part);
        }

        _commands.Raw(command);
    }

    /// <summary>Ends the piece, if it has anything.</summary>
    public void Flush()
    {
        if (_commands.Length > 0)
        {
            _isStamped = false;
            Send(PieceKind.Commands);
        }
    }

    private void FlushIfFull()
    {
        if (_commands.Length >= ShardLimits.CopyPieceBytes)
        {
            Flush();
        }
    }

    private void Send(PieceKind kind)
    {
        var piece = Piece.Of(kind, ClockMs, _commands.Written);
        _sentBytes += _commands.Length;
        _commands.Truncate(0);
        send(piece);
    }
}
