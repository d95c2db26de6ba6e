using KvNode.Raft;

namespace KvNode.Server.Health;

/// <summary>Runs a periodic job that has to wait, for other members or for the disk. One round runs at a time, so the job needs no lock.</summary>
internal sealed class Rounds(Func<NodeStatus, Task> round)
{
    private readonly Lock _polling = new();
    private Task _round = Task.CompletedTask;

    /// <summary>Once a second. Begins a round, unless the last one still waits. Throws what that one has thrown.</summary>
    public void Poll(NodeStatus status)
    {
        lock (_polling)
        {
            if (!_round.IsCompleted)
            {
                return;
            }

            _round.GetAwaiter().GetResult();
            _round = round(status);
        }
    }

    /// <summary>After the last <see cref="Poll"/>, and before the engine stops.</summary>
    public Task StopAsync() => _round;
}
