using System.Buffers;
using System.IO.Pipelines;
using KvNode.Server.Network;

namespace KvNode.Server.Front;

/// <summary>The bytes that have come to one end of a channel. A session reads them as a pipe, and a front through <see cref="TryRefill"/>.</summary>
/// <remarks>The reader has a buffer of its own, so it needs no lock while it parses. The other end gets credit when bytes move there, which is
/// only when the reader needs more. So a reader that is held up holds one command or reply and one window.</remarks>
/// <param name="grant">Gives the other end credit. It is called outside of the lock.</param>
internal sealed class ChannelInbox(Action<int> grant) : PipeReader
{
    private readonly Lock _lock = new();
    private readonly PipeWait<ReadResult> _wait = new();
    private ByteBuffer _arrived;
    private ByteBuffer _own;
    private int _examined;
    private int _owedCredit;
    private bool _hasEnded;
    private bool _isCancelled;
    private bool _isCompleted;

    /// <summary>The reader's. Valid until it refills or removes.</summary>
    public ReadOnlySpan<byte> Bytes => _own.Span;

    /// <summary>The reader has never seen a byte beyond so many.</summary>
    public long SeenBytes { get; private set; }

    public long HeldBytes => (long)_arrived.HeldBytes + _own.HeldBytes;

    private bool HasResult => _arrived.Length > 0 || _own.Length > _examined || _hasEnded || _isCancelled;

    /// <summary>Any thread. It runs no code of the reader.</summary>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (!_hasEnded && !_isCompleted)
            {
                _arrived.Append(bytes);
            }
        }
    }

    /// <summary>Nothing more comes. Any thread.</summary>
    /// <param name="dropsUnseen">The reader does not get the bytes that it has not seen yet.</param>
    public void End(bool dropsUnseen)
    {
        lock (_lock)
        {
            _hasEnded = true;
            if (dropsUnseen)
            {
                _arrived.Clear();
            }
        }
    }

    /// <summary>Runs the session that waits for bytes, within this call. The caller holds no lock.</summary>
    public void Wake()
    {
        ReadResult result;
        lock (_lock)
        {
            if (!HasResult || !_wait.TryTake())
            {
                return;
            }

            result = Lend();
        }

        GrantOwed();
        _wait.End(result, isInline: true);
    }

    /// <summary>Adds the bytes that have come to <see cref="Bytes"/>.</summary>
    /// <param name="hasEnded">No more will come.</param>
    /// <returns>False: there are none.</returns>
    public bool TryRefill(out bool hasEnded)
    {
        lock (_lock)
        {
            hasEnded = _hasEnded;
            if (_arrived.Length == 0)
            {
                return false;
            }

            TakeArrived();
        }

        GrantOwed();
        return true;
    }

    public void Remove(int bytes) => _own.Remove(bytes);

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult result;
        lock (_lock)
        {
            if (!HasResult)
            {
                return _wait.Begin(cancellationToken);
            }

            result = Lend();
        }

        GrantOwed();
        return new(result);
    }

    public override bool TryRead(out ReadResult result) => throw new NotSupportedException("a session only waits for its input");

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        lock (_lock)
        {
            _examined = examined.GetInteger() - consumed.GetInteger();
            _own.Remove(consumed.GetInteger() - _own.Start);
        }
    }

    public override void CancelPendingRead()
    {
        lock (_lock)
        {
            _isCancelled = true;
            if (_wait.TryTake())
            {
                _wait.End(Lend(), isInline: false);
            }
        }
    }

    /// <summary>The reader is done, and gives the buffers back.</summary>
    public override void Complete(Exception? exception = null)
    {
        lock (_lock)
        {
            _isCompleted = true;
            _hasEnded = true;
            _arrived.Clear();
            _own.Clear();
        }
    }

    // Under the lock.
    private ReadResult Lend()
    {
        TakeArrived();
        var result = new ReadResult(new ReadOnlySequence<byte>(_own.Array, _own.Start, _own.Length), _isCancelled, _hasEnded);
        _isCancelled = false;
        return result;
    }

    // Under the lock.
    private void TakeArrived()
    {
        SeenBytes += _arrived.Length;
        _ = Interlocked.Add(ref _owedCredit, _arrived.Length);
        if (_own.Length == 0)
        {
            (_own, _arrived) = (_arrived, _own);
        }
        else
        {
            _own.Append(_arrived.Span);
            _arrived.Clear();
        }
    }

    private void GrantOwed()
    {
        if (Volatile.Read(ref _owedCredit) >= FrontLimits.WindowBytes / 4)
        {
            grant(Interlocked.Exchange(ref _owedCredit, 0));
        }
    }
}
