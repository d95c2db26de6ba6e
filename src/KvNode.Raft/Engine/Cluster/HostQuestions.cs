using System.Collections.Concurrent;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>The questions of this node's host to the hosts of other members. They travel as notes, which may be lost.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class HostQuestions
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<byte[]>> _open = new();

    // It begins anywhere: an answer to a question from before a restart must not be taken for a new one's.
    private ulong _last = (ulong)Random.Shared.NextInt64();

    /// <summary>Times the wait of the answers for a thread.</summary>
    public PoolWatch Pool { get; } = new();

    /// <inheritdoc cref="IConsensusEngine.AskHostAsync"/>
    public async ValueTask<byte[]?> AskAsync(IPeerTransport links, ulong member, ReadOnlyMemory<byte> question)
    {
        var number = Interlocked.Increment(ref _last);
        var answer = new TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        _open[number] = answer;
        try
        {
            // A node that has just started serves before it has reached each member. One that is still being called must not pass for a dead one.
            await links.FirstCallOf(member).WaitAsync(Timeout, RunningTime.Shared);
            if (!links.SendNote(member, new NoteTag(NoteKind.Question, number), question.Span))
            {
                return null;
            }

            links.Flush();
            return await answer.Task.WaitAsync(Timeout, RunningTime.Shared);
        }
        catch (TimeoutException)
        {
            return null;
        }
        finally
        {
            _ = _open.TryRemove(number, out _);
        }
    }

    public void OnAnswer(ulong number, ReadOnlySpan<byte> answer)
    {
        if (_open.TryGetValue(number, out var waiting))
        {
            _ = waiting.TrySetResult(answer.ToArray());
        }
    }

    /// <summary>Answers another member's host. The caller reads from a connection, so it does not wait for that.</summary>
    public void Answer(IPeerTransport links, IReplicatedStateMachine machine, ulong member, ulong number, byte[] question)
    {
        Pool.OnQueued();
        NodeWork.Queue(
            asker =>
            {
                Pool.OnBegun();
                if (links.SendNote(asker, new NoteTag(NoteKind.Answer, number), machine.AnswerHost(question)))
                {
                    links.Flush();
                }
            },
            member);
    }
}
