using System.Collections.Concurrent;
using System.Text;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The addresses of the members' Sentinel ports. A flag decides each, so they are in no log: a node that has such a port asks the others.</summary>
/// <remarks>A member that does not answer keeps its last address. Any thread.</remarks>
internal sealed class SentinelAddresses
{
    private readonly ConcurrentDictionary<ulong, string> _others = new();
    private readonly ConcurrentDictionary<ulong, bool> _asked = new();

    /// <summary>Empty: this node has no Sentinel port.</summary>
    public string Own { get; set; } = "";

    /// <summary>Hears of a member whose Sentinel port is new.</summary>
    public Action<ulong, string>? Found { get; set; }

    /// <summary>ON THE WIRE. The answer is the address in UTF-8; it is empty without one, and from releases that do not know the question.</summary>
    private static ReadOnlyMemory<byte> Question { get; } = "sentinel-addr"u8.ToArray();

    /// <summary>Null: the member has no Sentinel port, or has not told of it yet.</summary>
    public string? Of(ulong member) => _others.GetValueOrDefault(member) is { Length: > 0 } address ? address : null;

    /// <returns>Null for another question.</returns>
    public byte[]? Answer(ReadOnlySpan<byte> question) => question.SequenceEqual(Question.Span) ? Encoding.UTF8.GetBytes(Own) : null;

    /// <summary>Once a second; it does not wait for the answers.</summary>
    public void Poll(IConsensusEngine engine, NodeStatus status)
    {
        if (Own.Length == 0)
        {
            return;
        }

        var others = status.Members.Select(static member => member.Id).Where(id => id != status.NodeId).ToList();
        foreach (var gone in _others.Keys.Except(others))
        {
            _ = _others.TryRemove(gone, out _);
        }

        others.ForEach(member => _ = AskAsync(engine, member));
    }

    private async Task AskAsync(IConsensusEngine engine, ulong member)
    {
        if (!_asked.TryAdd(member, true))
        {
            return;
        }

        var answer = await engine.AskHostAsync(member, Question);
        if (answer is not null && Encoding.UTF8.GetString(answer) is var address && address != _others.GetValueOrDefault(member, ""))
        {
            _others[member] = address;
            if (address.Length > 0)
            {
                Found?.Invoke(member, address);
            }
        }

        _ = _asked.TryRemove(member, out _);
    }
}
