using KvNode.Commands.Search.Queries;
using KvNode.Commands.Search.Schemas;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Search.Aggregates;

/// <summary>The results of FT.AGGREGATE that clients of this node have not read yet. A cursor has its rows in memory, so all pages are of one
/// moment, and it pins no view. Any thread.</summary>
internal sealed class Cursors
{
    private readonly Lock _lock = new();
    private readonly Dictionary<long, Cursor> _open = [];

    public static void WriteRows(RespWriter reply, long total, List<Row> rows)
    {
        ResultReply.Begin(reply, total, rows.Count, parts: 1);
        foreach (var row in rows)
        {
            ResultReply.BeginResult(reply, parts: 1);
            ResultReply.EndResult(reply, row.Fields);
        }

        ResultReply.End(reply, total);
    }

    /// <summary>Writes the first page. The cursors that are closest to their end make room for the rest.</summary>
    public void Open(RespWriter reply, string user, Schema schema, AggregateRequest request, List<Row> rows, long bytesMax)
    {
        // Some clients read an id as an integer of 32 bits.
        var id = Random.Shared.Next(1, int.MaxValue);
        var cursor = new Cursor(user, schema, new Queue<Row>(rows), rows.Sum(static row => row.Bytes), request.Total, request.CursorIdleMs);
        WritePage(reply, id, cursor, request.CursorRows);
        lock (_lock)
        {
            while (_open.Count > SearchLimits.CursorsMax || _open.Values.Sum(static open => open.Bytes) > bytesMax)
            {
                _ = _open.Remove(_open.MinBy(static open => open.Value.EndMs).Key);
            }
        }
    }

    /// <param name="count">Null: as many rows as the last page had.</param>
    /// <param name="checkRights">Throws if the user may not query the index any more. The cursor is gone then.</param>
    public void Read(RespWriter reply, string user, long id, int? count, Action<Schema> checkRights)
    {
        var cursor = Take(user, id) ?? throw new SearchException($"Cursor not found, id: {id}");
        checkRights(cursor.Schema);
        WritePage(reply, id, cursor, count ?? cursor.PageRows);
    }

    public bool TryDelete(string user, long id) => Take(user, id) is not null;

    public void DropIdle()
    {
        lock (_lock)
        {
            foreach (var (id, _) in _open.Where(static open => open.Value.EndMs < Environment.TickCount64))
            {
                _ = _open.Remove(id);
            }
        }
    }

    private Cursor? Take(string user, long id)
    {
        lock (_lock)
        {
            return _open.GetValueOrDefault(id)?.User == user && _open.Remove(id, out var cursor) ? cursor : null;
        }
    }

    private void WritePage(RespWriter reply, long id, Cursor cursor, int count)
    {
        reply.ArrayHeader(2);
        WriteRows(reply, cursor.Total, [.. Enumerable.Range(0, Math.Min(count, cursor.Rows.Count)).Select(_ => cursor.Rows.Dequeue())]);
        lock (_lock)
        {
            while (cursor.Rows.Count > 0 && !_open.TryAdd(id, cursor with { PageRows = count, EndMs = Environment.TickCount64 + cursor.IdleMs }))
            {
                id = (id % int.MaxValue) + 1;
            }
        }

        reply.Integer(cursor.Rows.Count > 0 ? id : 0);
    }

    private sealed record Cursor(string User, Schema Schema, Queue<Row> Rows, long Bytes, long Total, int IdleMs, int PageRows = 0, long EndMs = 0);
}
