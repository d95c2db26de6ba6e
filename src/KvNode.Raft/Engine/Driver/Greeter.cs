using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Sends the greetings of a <see cref="HistoryCheck"/> to the peers whose programs know them. A connection keeps the order of notes and messages.</summary>
/// <remarks>Within a turn.</remarks>
internal sealed class Greeter(HistoryCheck? history, IPeerTransport links)
{
    private readonly HashSet<ulong> _peers = [];

    /// <param name="level">Of the peer's program.</param>
    public void OnConnected(ulong peer, int level)
    {
        _ = _peers.RemoveWhere(known => known == peer || !links.IsConnected(known));
        if (level >= Greeting.FirstLevel)
        {
            _ = _peers.Add(peer);
            Greet(peer);
        }
    }

    public void Greet(ulong peer)
    {
        if (history is not null && _peers.Contains(peer))
        {
            _ = links.SendNote(peer, new NoteTag(NoteKind.Greeting), history.GreetingFor(peer).Encode());
        }
    }

    public void GreetAll()
    {
        foreach (var peer in _peers)
        {
            Greet(peer);
        }
    }
}
