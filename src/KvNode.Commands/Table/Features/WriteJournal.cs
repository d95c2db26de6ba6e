using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>Collects the writes that have succeeded, also within a transaction or a script. Only a restore keeps one.</summary>
/// <remarks>The work budget or a full disk can still take a write back, so the reader empties the journal only between two entries.</remarks>
internal sealed class WriteJournal
{
    private readonly List<(int Database, CommandSpec Row, long WallMs, long Revision, byte[] Command)> _writes = [];
    private ArgRange[] _ranges = new ArgRange[16];

    /// <param name="args">They are valid during the call.</param>
    /// <param name="revision">The write has given it to the keys that it has changed. 0: its reply was 0, as that of an EXPIRE without effect.</param>
    public delegate void Visitor(int database, CommandSpec row, CommandArgs args, long wallMs, long revision);

    public int Count => _writes.Count;

    /// <param name="replyAt">The position of the write's reply.</param>
    public void Add(WriteView view, CommandSpec row, CommandArgs args, RespWriter reply, int replyAt)
    {
        var answer = reply.Written[replyAt..];
        if (answer is not [(byte)'-', ..])
        {
            var revision = answer.StartsWith(":0"u8) ? 0 : view.Revision;
            _writes.Add((view.Database, row, view.ClockOffset.ToWall(view.ClockMs), revision, args.Behind(0)));
        }
    }

    /// <param name="count">An earlier <see cref="Count"/>.</param>
    public void UndoTo(int count) => _writes.RemoveRange(count, _writes.Count - count);

    public void Drain(Visitor visit)
    {
        foreach (var (database, row, wallMs, revision, command) in _writes)
        {
            Invariant.Check(CommandReader.TryParse(command, ref _ranges, out var args, out _), "a command that has run is whole");
            visit(database, row, args, wallMs, revision);
        }

        _writes.Clear();
    }
}
