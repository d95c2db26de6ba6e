namespace KvNode.Commands.Clients;

/// <summary>The wait of a blocking command. CLIENT UNBLOCK can end it.</summary>
internal sealed class ClientWait : IDisposable
{
    private readonly ClientInfo _client;
    private readonly CancellationTokenSource _ended = new();
    private readonly CancellationTokenRegistration _gone;
    private readonly Func<bool>? _isTrying;
    private int _isOver;

    /// <param name="isTrying">See <see cref="IsTrying"/>; null: never.</param>
    /// <param name="shown">See <see cref="Shown"/>.</param>
    public ClientWait(ClientInfo client, Func<bool>? isTrying = null, Action? shown = null)
    {
        Shown = shown;
        (_client, _isTrying) = (client, isTrying);
        _gone = client.Ended.UnsafeRegister(static ended => ((CancellationTokenSource)ended!).Cancel(), _ended);
        client.Wait = this;
    }

    /// <summary>Set when CLIENT UNBLOCK has ended the wait, and when the client is gone.</summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>The command's first run, which may write, is not over. Redis shows a client as blocked only after that.</summary>
    public bool IsTrying => _isTrying?.Invoke() == true;

    /// <summary>Called when CLIENT LIST shows the client as blocked. See <see cref="Stats.ServerStats.BlockedClientsShown"/>.</summary>
    public Action? Shown { get; }

    /// <summary>The client gets the error UNBLOCKED. Otherwise the command answers as if its time had run out.</summary>
    public bool IsError { get; private set; }

    /// <summary>Ends the wait. Any thread.</summary>
    /// <returns>False when it is over already.</returns>
    public bool TryUnblock(bool isError)
    {
        if (Interlocked.Exchange(ref _isOver, 1) != 0)
        {
            return false;
        }

        IsError = isError;
        _ended.Cancel();
        return true;
    }

    /// <summary>The command goes on: it answers.</summary>
    public void Dispose()
    {
        _client.Wait = null;
        _gone.Dispose();
        if (Interlocked.Exchange(ref _isOver, 1) == 0)
        {
            _ended.Dispose();
        }
    }
}
