using KvNode.Commands.Keys;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Tools;

/// <summary>Brings keys of a view to the target, most of them in pipelines of RESTORE. Each key appears whole, and the target itself decides whether it exists.</summary>
/// <remarks>A dry run sends EXISTS instead. Each method throws if no further key can be expected to pass, as after <c>-OOM</c> or <c>-NOPERM</c>.</remarks>
internal sealed class PutBackWriter(PutBackOrder order, SyncRules rules, PutBackTarget target, PutBackTally tally) : IDisposable
{
    private readonly RespWriter _payload = new() { BytesMax = target.PayloadBytesMax };
    private readonly List<Request> _batch = [];
    private long _batchBytes;

    // At the target, of all keys of the batch.
    private int _database;

    /// <summary>The keys that keep their names get this mark.</summary>
    public ReturnMark? Mark { get; init; }

    public void Dispose() => _payload.Dispose();

    /// <param name="shared">A view of the store. It has the key, unless that has expired since. Its time moves on to the target's.</param>
    public void Add(Store store, StoreReadView shared, byte[] key)
    {
        var database = rules.Databases.GetValueOrDefault(shared.Database, shared.Database);
        if (database != _database || _batch.Count >= Limits.PutBackBatchKeys || _batchBytes >= Limits.PutBackBatchBytes)
        {
            Flush();
            _database = database;
        }

        var name = rules.Keys.NameOf(key).ToArray();

        // A view's time never goes back, and a key with a new TTL may have outlived its old one.
        using var earlier = tally.LifetimeOf(database, name) is null ? null : store.OpenView();
        earlier?.Database = shared.Database;
        var view = earlier ?? shared;
        if (!IsAlive(view, key, name, out var info))
        {
            tally.Add(KeyOutcome.Expired, database, name);
        }
        else if (info.Kind != ValueKind.String && view.IsFeed(key))
        {
            tally.Add(KeyOutcome.Feed, database, name);
        }
        else if (ExpiryOf(view, info, name) is var expiry && earlier is not null && expiry != 0 && expiry <= target.NowMs)
        {
            Queue(Exists(name) with { IfMissing = expiry == Lifetime.EndIn(view, info) ? KeyOutcome.Expired : KeyOutcome.Superseded });
        }
        else if (tally.IsBackIn(target.ClusterId, database, name))
        {
            Queue(Exists(name) with { IfMissing = KeyOutcome.Superseded });
        }
        else if (order.IsDryRun)
        {
            Queue(Exists(name));
        }
        else if (TryDump(view, key, info.Kind))
        {
            var time = CommandNumbers.Text(expiry);
            byte[][] words = [[.. "RESTORE"u8], name, time, _payload.Written.ToArray(), [.. "ABSTTL"u8]];
            if (MarkOf(view, key, name) is { } mark)
            {
                words = [.. words, [.. "IDLETIME"u8], mark.Digits];
            }

            Queue(new Request(name, CommandArgs.Encode(order.Replaces ? [.. words, [.. "REPLACE"u8]] : words)));
        }
        else
        {
            WriteByCommands(view, key, name);
        }
    }

    /// <summary>Sends the keys that wait, and counts them.</summary>
    public void Flush()
    {
        try
        {
            target.Run(_database, _batch);
        }
        finally
        {
            // Also after a failure, the report counts each key that has its answer.
            foreach (var request in _batch.Where(static request => request.Reply is { } reply && !IsFinal(reply)))
            {
                Count(request.Key, request.Reply!, existingIs: "1", request.IfMissing);
            }
        }

        _batch.ForEach(request => ThrowIfFinal(request.Key, request.Reply!));
        _batch.Clear();
        _batchBytes = 0;
    }

    private static Request Exists(byte[] name) => new(name, CommandArgs.Encode([.. "EXISTS"u8], name));

    private static bool IsFinal(ServerReply reply) => reply.IsError && TargetError.KindOf(reply.ToString()) is TargetErrorKind.Final or TargetErrorKind.Elsewhere;

    /// <returns>False: the payload would be too long, would lack the rules of a time series, or could be misread by a Redis.</returns>
    private bool TryDump(KeyspaceView view, byte[] key, ValueKind kind)
    {
        _payload.Reset();
        try
        {
            var type = DataType.Of(kind);
            return !type.HasLinks(view, key) && type.Rdb?.RefusalOfLength(view, key, _payload.BytesMax) is null
                && ValueDump.TryWrite(_payload, view, key, kind) && ValueDump.RefusalOf(view, key, kind) is null;
        }
        catch (ReplyTooLargeException)
        {
            return false;
        }
    }

    /// <summary>A RESTORE with a time in the past would bring nothing, and with REPLACE it would delete the newer key.</summary>
    private bool IsAlive(StoreReadView view, byte[] key, byte[] name, out KeyInfo info)
    {
        view.ShowTime(view.ClockOffset.FromWall(tally.LifetimeOf(_database, name)?.AliveAtMs ?? target.NowMs));
        return view.TryGetInfo(key, out info);
    }

    /// <returns>The wall time; 0: never.</returns>
    private long ExpiryOf(StoreReadView view, in KeyInfo info, byte[] name) => (tally.LifetimeOf(_database, name) ?? Lifetime.Unchanged).EndOf(Lifetime.EndIn(view, info)) switch
    {
        Lifetime.Never => 0,
        var endMs => Math.Max(endMs, 1),
    };

    private ReturnMark? MarkOf(StoreReadView view, byte[] key, byte[] name) => view.Database == _database && key.AsSpan().SequenceEqual(name) ? Mark : null;

    private void Queue(Request request)
    {
        _batch.Add(request);
        _batchBytes += request.Commands.Length;
    }

    private void WriteByCommands(StoreReadView view, byte[] key, byte[] name)
    {
        var reply = PutBackTarget.Unknown;
        for (var left = Limits.PutBackAttemptsMax; left > 0 && ReferenceEquals(reply, PutBackTarget.Unknown); left--)
        {
            if (!IsAlive(view, key, name, out var info))
            {
                tally.Add(KeyOutcome.Expired, _database, name);
                return;
            }

            // This only saves the work. RENAMENX decides.
            if (!order.Replaces && IsAtTarget(name))
            {
                tally.Add(KeyOutcome.Existing, _database, name);
                return;
            }

            if (target.TransactionRefusal is { } refusal)
            {
                throw new UnauthorizedAccessException($"the large value of {PutBackTally.Describe(_database, name)} needs transactions: {refusal}");
            }

            using var draft = new DraftValue(target, _database, name, MarkOf(view, key, name));
            reply = draft.Write(view, key, info, ExpiryOf(view, info, name), rules.Keys, order.Replaces);
        }

        ThrowIfFinal(name, reply);
        if (ReferenceEquals(reply, PutBackTarget.Unknown))
        {
            tally.Add(KeyOutcome.Refused, _database, name, "failovers have interrupted each attempt, or its temporary key was deleted or evicted");
            return;
        }

        Count(name, reply, existingIs: "0");
    }

    private bool IsAtTarget(byte[] name)
    {
        var question = Exists(name);
        target.Run(_database, [question]);
        return question.Reply!.ToString() == "1";
    }

    /// <param name="existingIs">The number by which the command says that the target has the key.</param>
    private void Count(byte[] name, ServerReply reply, string existingIs, KeyOutcome ifMissing = KeyOutcome.Written)
    {
        var text = reply.ToString();
        if (text == existingIs || text.StartsWith("BUSYKEY", StringComparison.Ordinal))
        {
            tally.Add(KeyOutcome.Existing, _database, name);
        }
        else if (reply.IsError)
        {
            tally.Add(KeyOutcome.Refused, _database, name, text);
        }
        else
        {
            tally.Add(ifMissing, _database, name);
        }
    }

    private void ThrowIfFinal(byte[] name, ServerReply reply)
    {
        if (IsFinal(reply))
        {
            var message = $"{order.Target} refuses {PutBackTally.Describe(_database, name)}: {PrintableText.Of(reply.ToString())}";
            throw reply.IsForbidden ? new UnauthorizedAccessException(message) : new IOException(message);
        }
    }
}
