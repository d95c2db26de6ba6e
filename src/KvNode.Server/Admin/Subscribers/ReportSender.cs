using System.Diagnostics;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Table.Features;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Gives the commands of <see cref="SubscriberCounts"/> to the log. A follower asks the leader for that, because <c>--follower</c> may forbid it
/// to forward writes. Any thread.</summary>
/// <remarks>ON THE WIRE: the argument is the command. The answer is one byte: 1 if the leader's disk is full, else 0.</remarks>
internal sealed class ReportSender(IFeatureHost host, IConsensusEngine engine)
{
    private const byte Full = 1;

    private static readonly TimeSpan PollTime = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RetryTime = TimeSpan.FromMilliseconds(500);

    private volatile bool _isStopped;

    public static MemberQuestion Question { get; } = new("subscribers ", ArgumentShape.AtLeast(0), firstRelease: "1.3.0");

    /// <summary>This node can bring a write into the log and apply it, as far as it knows.</summary>
    public bool CanSend => !_isStopped
        && engine.Status is { LeaderId: not 0, Refusal: null, IsRemoved: false, IsLeftBehind: false, IsLoading: false };

    /// <summary>Repeats a command until this node has applied it.</summary>
    /// <returns>False: the log takes no writes now. The command may still be applied.</returns>
    public async Task<bool> TrySendAsync(byte[] command, Func<bool> isApplied)
    {
        Task<bool>? offer = null;
        var offeredAt = 0L;
        while (CanSend)
        {
            var changed = host.State.Feature<SubscriberCounts>().Changed;
            if (offer is { IsCompleted: false })
            {
                await WaitAsync(offer);
            }
            else if (isApplied())
            {
                return true;
            }
            else if (offer is not null && !await offer)
            {
                return false;
            }
            else if (offer is null || Stopwatch.GetElapsedTime(offeredAt) > RetryTime)
            {
                offeredAt = Stopwatch.GetTimestamp();
                offer = OfferAsync(command);
            }
            else
            {
                await WaitAsync(changed);
            }
        }

        return false;
    }

    /// <summary>Sends a command once.</summary>
    /// <returns>False: the leader has no space for it.</returns>
    public async Task<bool> OfferAsync(byte[] command)
    {
        var status = engine.Status;
        if (status.Role == RaftRole.Leader)
        {
            var reply = await host.ProposeAsync(command);
            return !reply.AsSpan().StartsWith("-MISCONF"u8);
        }

        return await engine.AskHostAsync(status.LeaderId, Question.Encode(command)) is not [Full];
    }

    public byte[] Answer(ReadOnlySpan<byte> command)
    {
        if (host.IsLeader && CanSend)
        {
            _ = host.ProposeAsync(command);
        }

        return [engine.Status.WriteRefusal is null ? (byte)0 : Full];
    }

    public void Stop() => _isStopped = true;

    private static async Task WaitAsync(Task task) => await task.WaitAsync(PollTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
