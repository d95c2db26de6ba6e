using KvNode.Commands.Table.Features;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>Sends the steps of a move over a <see cref="ShardConnection"/>. Each step waits for the one before it, and each answer likewise.</summary>
internal sealed class MoveLink : IMoveLink
{
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationToken _stopped;
    private readonly Func<Task<TargetAnswer?>, Task<TargetAnswer?>> _watch;
    private readonly Task<ShardConnection> _opened;
    private Task<ShardConnection> _sent;
    private Task<TargetAnswer?> _answered = Task.FromResult<TargetAnswer?>(new TargetAnswer(ImportStatus.Open));

    /// <param name="watch">Sees each answer's task, and returns it.</param>
    public MoveLink(IFeatureHost host, ulong target, Func<Task<TargetAnswer?>, Task<TargetAnswer?>> watch)
    {
        (_stopped, _watch) = (_stop.Token, watch);
        _sent = _opened = ShardConnection.OpenAsync(host, target, _stopped);
    }

    public string Problem { get; private set; } = "";

    public Task<TargetAnswer?> AskAsync(TargetStep step)
    {
        _sent = SendAsync(_sent, step);
        return _answered = _watch(ReadAsync(_answered, _sent));
    }

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
        _ = CloseAsync(_answered);
    }

    private async Task<ShardConnection> SendAsync(Task<ShardConnection> before, TargetStep step)
    {
        var connection = await before;
        await connection.SendAsync(MoveWords.Encode(step), _stopped);
        return connection;
    }

    private async Task<TargetAnswer?> ReadAsync(Task<TargetAnswer?> before, Task<ShardConnection> sent)
    {
        var hasFailed = await before is null;
        try
        {
            var connection = await sent;
            return hasFailed ? null : MoveWords.AnswerOf(await connection.ReadAsync(_stopped));
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            Problem = hasFailed ? Problem : (e as ShardErrorException)?.Detail ?? e.Message;
            return null;
        }
    }

    /// <summary>Closes the connection when no call uses it any more.</summary>
    private async Task CloseAsync(Task last)
    {
        await Task.WhenAll(last, _opened).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_opened.IsCompletedSuccessfully)
        {
            (await _opened).Dispose();
        }
    }
}
