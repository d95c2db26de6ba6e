using KvNode.Protocol.Resp;
using KvNode.Search.Queries;
using KvNode.Search.Schemas;

namespace KvNode.Search.Aggregates;

/// <summary>The results of FT.AGGREGATE that clients of this node have not read yet. A cursor has a copy of its rows, so all pages are of one
/// moment, and it pins no view. Any thread.</summary>
internal sealed class Cursors
{
    public const string DoesNotExist = "Cursor does not exist";

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Cursor> _open = [];

    public CursorDisk Disk { get; } = new();

    public static SearchException NotFound(long id) => new($"Cursor not found, id: {id}");

    public static void WriteRows(RespWriter reply, long total, List<List<(string Name, Value Value)>> rows)
    {
        ResultReply.Begin(reply, total, rows.Count, parts: 1);
        foreach (var row in rows)
        {
            ResultReply.BeginResult(reply, parts: 1);
            ResultReply.EndResult(reply, row);
        }

        ResultReply.End(reply, total);
    }

    /// <summary>Writes the first page. The cursors that are closest to their end make room for the rest.</summary>
    public void Open(RespWriter reply, string user, IndexView index, AggregateRequest request, IEnumerable<Row> rows)
    {
        var stored = new CursorResult(Disk);
        var bytesMax = index.Budget.BytesMax / 2;
        try
        {
            stored.Fill(rows, index.Budget);
        }
        catch
        {
            stored.Dispose();
            throw;
        }

        var cursor = new Cursor(user, index.Schema, stored, request.Total, request.CursorIdleMs, bytesMax) { IsBusy = true };
        var id = Add(cursor);
        var stays = false;
        try
        {
            stays = WritePage(reply, id, cursor, request.CursorRows, bytesMax);
        }
        finally
        {
            GiveBack(id, cursor, stays);
        }

        MakeRoom(bytesMax);
    }

    /// <param name="count">Null: as many rows as the last page had.</param>
    /// <param name="checkRights">Throws if the user may not query the index any more. The cursor is gone then.</param>
    public void Read(RespWriter reply, string user, long id, int? count, Action<Schema> checkRights, long pageBytesMax = long.MaxValue)
    {
        var cursor = Take(user, id) ?? throw NotFound(id);
        var stays = false;
        try
        {
            checkRights(cursor.Schema);
            stays = WritePage(reply, id, cursor, count ?? cursor.PageRows, Math.Min(pageBytesMax, cursor.PageBytesMax));
        }
        catch (ReadInterruptedException)
        {
            stays = true;
            throw;
        }
        finally
        {
            GiveBack(id, cursor, stays);
        }
    }

    public void Delete(RespWriter reply, string user, long id)
    {
        GiveBack(id, Take(user, id) ?? throw new SearchException(DoesNotExist), stays: false);
        reply.Ok();
    }

    public bool Has(string user, long id)
    {
        using var locked = _lock.EnterScope();
        return _open.GetValueOrDefault(id)?.User == user;
    }

    public void DropIdle() => DropUntil(Environment.TickCount64);

    public void DropAll() => DropUntil(long.MaxValue);

    private void DropUntil(long timeMs)
    {
        using var locked = _lock.EnterScope();
        foreach (var (id, _) in _open.Where(open => !open.Value.IsBusy && open.Value.EndMs < timeMs))
        {
            Drop(id);
        }
    }

    /// <summary>The cursor moves only when the whole page is written, so an interrupted read can run again.</summary>
    /// <returns>False after the last page.</returns>
    private static bool WritePage(RespWriter reply, long id, Cursor cursor, int count, long bytesMax)
    {
        var next = cursor.Next;
        var rows = cursor.Rows.Read(ref next, count, bytesMax);
        var hasMore = cursor.Rows.HasRowAt(next);
        reply.ArrayHeader(2);
        WriteRows(reply, cursor.Total, rows);
        reply.Integer(hasMore ? id : 0);
        cursor.Next = next;
        cursor.PageRows = count;
        return hasMore;
    }

    private long Add(Cursor cursor)
    {
        using var locked = _lock.EnterScope();
        while (true)
        {
            // Some clients read an id as an integer of 32 bits.
            var id = Random.Shared.Next(1, int.MaxValue);
            if (_open.TryAdd(id, cursor))
            {
                return id;
            }
        }
    }

    private Cursor? Take(string user, long id)
    {
        using var locked = _lock.EnterScope();
        if (_open.GetValueOrDefault(id) is not { IsBusy: false } cursor || cursor.User != user)
        {
            return null;
        }

        cursor.IsBusy = true;
        return cursor;
    }

    private void GiveBack(long id, Cursor cursor, bool stays)
    {
        using var locked = _lock.EnterScope();
        cursor.IsBusy = false;
        cursor.EndMs = Environment.TickCount64 + cursor.IdleMs;
        if (!stays)
        {
            Drop(id);
        }
    }

    private void MakeRoom(long bytesMax)
    {
        using var locked = _lock.EnterScope();
        var idle = _open.Where(static open => !open.Value.IsBusy).ToList();
        while (idle.Count > SearchLimits.CursorsMax || idle.Sum(static open => open.Value.Rows.MemoryBytes) > bytesMax)
        {
            var id = idle.MinBy(static open => open.Value.EndMs).Key;
            _ = idle.RemoveAll(open => open.Key == id);
            Drop(id);
        }
    }

    // Under the lock.
    private void Drop(long id)
    {
        _open[id].Rows.Dispose();
        _ = _open.Remove(id);
    }

    private sealed record Cursor(string User, Schema Schema, CursorResult Rows, long Total, int IdleMs, long PageBytesMax)
    {
        /// <summary>A command reads it. Nobody else may use it, or drop it.</summary>
        public bool IsBusy { get; set; }

        public RowPosition Next { get; set; }

        public int PageRows { get; set; }

        public long EndMs { get; set; }
    }
}
