using System.IO.Hashing;
using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.PutBack;

/// <summary>Takes back the keys that a client has deleted after the tool had read the log, but before the tool wrote them. A logout must not be undone.</summary>
/// <remarks>It deletes only a value that this run has written. The log tells that value's revision, also after a new TTL, and DELEX fails after any other write.</remarks>
/// <param name="before">The log's content before this run wrote anything.</param>
internal sealed class RevivedKeys(LaterChanges before, TextWriter output)
{
    // The hashes of the keys that this run has written.
    private readonly HashSet<ulong> _written = [];

    public void AddWritten(int database, byte[] key)
    {
        if (_written.Count <= TransferLimits.PutBackCheckedKeysMax)
        {
            _ = _written.Add(XxHash3.HashToUInt64(key, seed: database));
        }
    }

    /// <summary>The keys are back by now, so a failure only leads to a warning.</summary>
    public void Remove(IPastState past, Func<ReadOnlySpan<byte>, bool> isChosen, PutBackTarget target, PutBackTally tally)
    {
        if (_written.Count == 0)
        {
            return;
        }

        if (_written.Count > TransferLimits.PutBackCheckedKeysMax)
        {
            Warn("it has put back too many keys");
            return;
        }

        try
        {
            foreach (var ofDatabase in past.FindRevived(isChosen, target.NowMs).Where(IsOfThisRun).GroupBy(static pair => pair.Key.Database))
            {
                List<Request> requests = [.. ofDatabase.Select(static pair => Deletion(Encoding.Latin1.GetBytes(pair.Key.Key), pair.Value.RevivedRevision))];
                foreach (var batch in requests.Chunk(TransferLimits.PutBackBatchKeys))
                {
                    target.Run(ofDatabase.Key, batch);
                    Array.ForEach(batch, request => Count(request, ofDatabase.Key, tally));
                }
            }
        }
        catch (IOException e)
        {
            Warn(e.Message);
        }
    }

    private static Request Deletion(byte[] key, long revision) => new(key, CommandArgs.Encode([.. "DELEX"u8], key, [.. "IFREV"u8], CommandNumbers.Text(revision)));

    /// <summary>With one more return, the last one may be a client's own RESTORE or RENAME. A renamed copy may take a name that was known to be deleted.</summary>
    private bool IsOfThisRun(KeyValuePair<(int Database, string Key), LaterKey> pair) =>
        pair.Value.Returns == before.Keys.GetValueOrDefault(pair.Key).Returns + 1
        && before.Of(pair.Key.Database, Encoding.Latin1.GetBytes(pair.Key.Key))?.Lifetime?.HasEndedBy(pair.Value.ReturnedAtMs) != true
        && _written.Contains(XxHash3.HashToUInt64(Encoding.Latin1.GetBytes(pair.Key.Key), seed: pair.Key.Database));

    private void Count(Request request, int database, PutBackTally tally)
    {
        var reply = request.Reply!;
        if (reply.ToString() == "1")
        {
            tally.TakeBack(database, request.Key);
            return;
        }

        var cause = reply.IsError ? PrintableText.Of(reply.ToString().TrimEnd('.')) : "a client has written it since";
        output.WriteLine($"WARNING: check {PutBackTally.Describe(database, request.Key)}. It came back after a client had deleted it, and the tool has not removed it: {cause}. "
            + "Delete it if it still has its old value; a new value may be a new login");
    }

    private void Warn(string cause) => output.WriteLine($"WARNING: a key that a client has deleted while the tool ran may be back. The tool cannot check that: {cause}");
}
