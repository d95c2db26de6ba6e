using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft.Engine;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary>Counts the writes of clients that a history has after a restored entry. A script counts as one write.</summary>
internal static class LeftOutWrites
{
    /// <returns>For people. The restore is complete, so an entry that cannot be read is no error.</returns>
    public static string Describe(IObjectStore store, History history, ulong restoredIndex)
    {
        using var unused = new RespWriter { BytesMax = int.MaxValue };
        var (lines, browser) = (new BatchLines(CommandTable.Default, new LogQuery(store.Location), unused), new LogBrowser());
        try
        {
            foreach (var entry in new EntryWalk(store, history.Segments, restoredIndex + 1, history.Last) { NeedsAll = restoredIndex > 0 }.Run())
            {
                browser.ProposalsOf(entry).ForEach(payload => lines.Write(entry.Id.Index, browser.ClockMs, payload.Span));
                unused.Reset();
            }

            return $"{lines.ClientWrites} writes of clients";
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return $"at least {lines.ClientWrites} writes of clients ({e.Message})";
        }
    }
}
