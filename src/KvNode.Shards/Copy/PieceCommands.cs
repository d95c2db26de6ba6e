using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>Runs the commands of a <see cref="Piece"/> at the target.</summary>
internal readonly ref struct PieceCommands
{
    private const string Malformed = "it is malformed";
    private const string NotImported = "its key is in no imported slot";

    // Of a command's name and of an error, in a refusal.
    private const int ShownBytesMax = 200;

    private readonly WriteContext _outer;
    private readonly ImportedWrites _writes;
    private readonly SlotSet _slots;
    private readonly RespWriter _reply;

    private PieceCommands(WriteContext outer, ImportedWrites writes, SlotSet slots, RespWriter reply)
    {
        _outer = outer;
        _writes = writes;
        (_slots, _reply) = (slots, reply);
    }

    private WriteView View => _outer.Db;

    /// <returns>Null, or the reason why one was refused. The caller then takes back those before it.</returns>
    public static string? Run(WriteContext cx, ReadOnlySpan<byte> commands, SlotSet slots)
    {
        using var reply = new RespWriter();
        using var writes = new ImportedWrites(cx.Db);
        var piece = new PieceCommands(cx, writes, slots, reply);
        var ranges = new ArgRange[16];
        while (!commands.IsEmpty)
        {
            if (!CommandReader.TryParse(commands, ref ranges, out var args, out var length) || args.Count < 2)
            {
                return "a piece is malformed";
            }

            if (piece.Run(args) is { } reason)
            {
                return $"the command {Show(args[0])} of a piece failed: {reason}";
            }

            commands = commands[length..];
        }

        return null;
    }

    private static string Show(ReadOnlySpan<byte> text) => Encoding.UTF8.GetString(text[..Math.Min(text.Length, ShownBytesMax)]).ReplaceLineEndings(" ").Trim();

    private bool IsImported(ReadOnlySpan<byte> key) => key.Length <= StoreLimits.KeyBytesMax && _slots.ContainsKey(SpreadRule.In(View), database: 0, key);

    private string? Run(CommandArgs args)
    {
        var name = args[0];
        if (name.SequenceEqual(Piece.At))
        {
            var isNumber = CommandNumbers.TryParse(args[1], out var revision);
            _writes.At(revision);
            return isNumber && revision >= 0 ? null : Malformed;
        }

        return !IsImported(args[1]) ? NotImported
            : name.SequenceEqual(Piece.Put) ? (args.Count == 4 && args[3].Length == Piece.StampBytes ? Put(args, Piece.ReadStamp(args[3])) : Malformed)
            : name.SequenceEqual("SET"u8) ? (args.Count == 3 ? Put(args, (View.Revision, 0)) : Malformed)
            : name.SequenceEqual(Piece.Delete) ? Delete(args)
            : View.ValueWatcher is { } replicas && _writes.IsOverdue(args[1]) ? ChangeOverdue(args, replicas)
            : Change(args);
    }

    private string? Put(CommandArgs args, (long Revision, long ExpireAtMs) stamp)
    {
        if (stamp.Revision < 0 || stamp.ExpireAtMs < 0)
        {
            return Malformed;
        }

        if (View.ValueWatcher is not null)
        {
            // Replicas would get the difference to a value that has perhaps expired.
            View.Discard(args[1]);
        }

        var revision = View.Revision;
        _writes.At(stamp.Revision);
        View.SetString(args[1], args[2], View.ClockOffset.FromWall(stamp.ExpireAtMs));
        _writes.At(revision);
        return null;
    }

    private string? Delete(CommandArgs args)
    {
        View.Discard(args[1]);
        return args.Count == 2 ? null : Malformed;
    }

    /// <summary>Replicas lose a key when it expires by this shard's clock. So they get it anew if the source extends its life.</summary>
    private string? ChangeOverdue(CommandArgs args, IValueWatcher replicas)
    {
        View.ValueWatcher = null;
        var reason = Change(args);
        View.ValueWatcher = replicas;
        if (reason is null && !_writes.IsOverdue(args[1]))
        {
            replicas.Remove(0, args[1]);
            replicas.SetWhole(View, args[1]);
        }

        return reason;
    }

    private string? Change(CommandArgs args)
    {
        var name = args[0];
        if (name.SequenceEqual(Piece.Touch))
        {
            _writes.Touch(args[1]);
            return null;
        }

        return name.SequenceEqual(Piece.Rename) ? Rename(args)
            : name.SequenceEqual(Piece.Relay) ? Relay(args)
            : ItemCopy.IsOne(args) ? (ItemCopy.TryApply(View, _writes, args) ? null : Malformed)
            : RunRow(args);
    }

    private string? Rename(CommandArgs args)
    {
        var reason = args.Count != 3 || args[1].SequenceEqual(args[2]) ? Malformed
            : !IsImported(args[2]) ? NotImported
            : View.Move(args[1], 0, args[2]) ? null : "its key is missing";
        if (reason is null)
        {
            DataType.TellArrival(View, args[2], Arrival.Imported);
        }

        return reason;
    }

    private string? Relay(CommandArgs args)
    {
        const int FirstArgument = 3;
        if (args.Count < FirstArgument)
        {
            return Malformed;
        }

        var replicas = ((ICommandWatcher?)View.ValueWatcher)?.SinkOf(0, args[1], ValueKind.String);
        if (replicas?.Begin(args[2], args.Count - FirstArgument, args.Raw.Length) is { } command)
        {
            for (var i = FirstArgument; i < args.Count; i++)
            {
                command.Bulk(args[i]);
            }
        }

        return null;
    }

    private string? RunRow(CommandArgs args)
    {
        if (!_outer.State.Table.TryFindAtLevel(args, _outer.Level, out var spec) || spec is not WriteCommand row || row.Keys != KeySpec.At(1) || !row.ArityFits(args.Count))
        {
            return "it is no write of one key";
        }

        _reply.Reset();
        var errors = _reply.Errors;
        var cx = new WriteContext(args, View, _reply) { Level = _outer.Level, Channels = _outer.Channels, State = _outer.State };
        row.Run(ref cx);
        return errors == _reply.Errors ? null : Show(_reply.Written[1..]);
    }
}
