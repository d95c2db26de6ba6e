using System.Security.Cryptography;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer;
using KvNode.Transfer.Replicas;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Tools;

/// <summary>One attempt to bring a value that RESTORE cannot take. Commands build it under a temporary name, the draft, and a rename publishes it whole.</summary>
/// <remarks>Each piece is a transaction that also renews the draft's TTL, so a killed tool leaves no draft for good. A draft can therefore expire, and a client or
/// the eviction can delete it. The next piece would begin a new key with the rest of the value, so each transaction first checks that the draft is there.
/// <code>
/// each piece:  MULTI | PEXPIRE draft | commands | PEXPIRE draft | EXEC
/// the end:     MULTI | PERSIST or PEXPIREAT draft | RENAMENX or RENAME draft key | UNLINK draft | EXEC
/// </code></remarks>
/// <param name="name">The key's name at the target.</param>
internal sealed class DraftValue(PutBackTarget target, int database, byte[] name, ReturnMark? mark) : IDisposable
{
    /// <summary>A draft has the name of its key, this, and random digits. So it is in the key's prefix for rights, namespaces and <c>spread-keys</c>.</summary>
    private const string Mark = "~kvnode-restore-";

    private static readonly byte[] Lifetime = CommandNumbers.Text(Limits.PutBackDraftMilliseconds);

    private readonly byte[] _draft = NameFor(name, mark?.Digits ?? []);
    private readonly RespWriter _commands = new() { BytesMax = int.MaxValue };
    private ArgRange[] _ranges = new ArgRange[16];
    private int _count;
    private bool _hasBegun;

    public void Dispose() => _commands.Dispose();

    /// <param name="keys">Name the other ends of the rules of a time series.</param>
    /// <returns>The reply to the rename, or an error. <see cref="PutBackTarget.Unknown"/>: another attempt may succeed.</returns>
    public ServerReply Write(KeyspaceView view, byte[] key, KeyInfo info, long expireAtMs, SyncKeys keys, bool replaces)
    {
        try
        {
            using var writer = new ChangeWriter
            {
                Sent = piece => Add(piece, key),
                ClockOffset = view.ClockOffset,
                StringBytesMax = target.PayloadBytesMax,
                Links = new PendingLinks(),
            };
            var type = DataType.Of(info.Kind);
            type.Rewrite(view, key, writer.In(0));
            if (type.HasLinks(view, key))
            {
                SeriesWords.WriteLinks(writer.In(0), key, LinksOf(view, key, keys));
            }

            _ = writer.End();
            Add(writer.Written, key);
            SendPiece();
            return Publish(expireAtMs, replaces);
        }
        catch (DraftFailedException e)
        {
            target.Run(database, [new Request(_draft, CommandArgs.Encode([.. "UNLINK"u8], _draft))]);
            return e.Reply;
        }
    }

    /// <summary>A rename needs both names in one slot, so this tries numbers until one fits. With a hash tag the first one does.</summary>
    /// <param name="start">The first digits.</param>
    private static byte[] NameFor(byte[] key, byte[] start)
    {
        const int Digits = ReturnMark.DraftDigits;
        byte[] draft = [.. key.AsSpan(0, Math.Min(key.Length, CommandLimits.KeyBytesMax - Mark.Length - Digits)), .. Encoding.ASCII.GetBytes(Mark), .. new byte[Digits]];
        start.CopyTo(draft.AsSpan(^Digits));
        var slot = ClusterSlots.Of(key);
        do
        {
            RandomNumberGenerator.GetItems("0123456789abcdef"u8, draft.AsSpan(^(Digits - start.Length)));
        }
        while (ClusterSlots.Of(draft) != slot);
        return draft;
    }

    /// <summary>A rule counts when both of its series name each other. So each series brings its own end, and their order does not matter.</summary>
    private static byte[] LinksOf(KeyspaceView view, byte[] key, SyncKeys keys)
    {
        var links = Compaction.LiveLinks(view, key);
        var renamed = new SeriesLinks { Source = links.Source is { } source ? keys.NameOf(source).ToArray() : null };
        renamed.Rules.AddRange(links.Rules.Select(rule => (keys.NameOf(rule.Destination).ToArray(), rule.State)));
        return renamed.Encode();
    }

    private static ServerReply? FindError(ServerReply reply) => reply.IsError ? reply : reply.Items.Select(FindError).FirstOrDefault(static error => error is not null);

    /// <summary>Takes whole commands, and gives them the draft's name in place of the key.</summary>
    private void Add(ReadOnlySpan<byte> commands, byte[] key)
    {
        while (CommandReader.TryParse(commands, ref _ranges, out var args, out var consumed))
        {
            _ = CommandTable.Default.TryFindRow(args, out var row);
            var words = args.CopyFrom(0);
            foreach (var at in new KeyPositions(row!, args))
            {
                Invariant.Check(args[at].SequenceEqual(key), "the commands of a value name no other key");
                words[at] = _draft;
            }

            _commands.Command(words);
            _count++;
            commands = commands[consumed..];
            if (_commands.Length >= TransferLimits.SyncBatchBytes || _count >= TransferLimits.SyncBatchCommands)
            {
                SendPiece();
            }
        }
    }

    private void SendPiece()
    {
        if (_count == 0)
        {
            return;
        }

        var renewal = CommandArgs.Encode([.. "PEXPIRE"u8], _draft, Lifetime);
        var replies = Transact([.. renewal, .. _commands.Written, .. renewal], _count + 2);
        if (_hasBegun && replies.Items[0].ToString() == "0")
        {
            throw new DraftFailedException(PutBackTarget.Unknown);
        }

        if (FindError(replies) is { } error)
        {
            throw new DraftFailedException(error);
        }

        _commands.Reset();
        _count = 0;
        _hasBegun = true;
    }

    /// <param name="expireAtMs">0: never.</param>
    private ServerReply Publish(long expireAtMs, bool replaces)
    {
        var expiry = expireAtMs == 0 ? CommandArgs.Encode([.. "PERSIST"u8], _draft) : CommandArgs.Encode([.. "PEXPIREAT"u8], _draft, CommandNumbers.Text(expireAtMs));
        var rename = CommandArgs.Encode(replaces ? [.. "RENAME"u8] : [.. "RENAMENX"u8], _draft, name);
        var reply = Transact([.. expiry, .. rename, .. CommandArgs.Encode([.. "UNLINK"u8], _draft)], 3).Items[1];
        return reply.IsError && reply.ToString().StartsWith("ERR no such key", StringComparison.Ordinal) ? PutBackTarget.Unknown : reply;
    }

    /// <returns>The reply to EXEC.</returns>
    private ServerReply Transact(byte[] commands, int count)
    {
        var request = new Request(_draft, [.. "*1\r\n$5\r\nMULTI\r\n"u8, .. commands, .. "*1\r\n$4\r\nEXEC\r\n"u8], count + 2) { IsRepeatable = false };
        target.Run(database, [request]);
        var reply = request.Reply!;
        return reply.Items.Length == count ? reply : throw new DraftFailedException(reply.IsError ? reply : PutBackTarget.Unknown);
    }

    /// <summary>Ends the walk over the value.</summary>
    private sealed class DraftFailedException(ServerReply reply) : Exception(reply.ToString())
    {
        public ServerReply Reply { get; } = reply;
    }
}
