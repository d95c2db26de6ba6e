using System.Buffers.Binary;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Users;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Takes keys that another server moves here in many messages, without waiting for the answer to one before the next. A
/// collection comes in pieces.</summary>
/// <remarks>Each answer has three strings: a name, an error number, and a text. After an error the connection ends.</remarks>
internal static class SlotPieceCommands
{
    private const string Group = "codis";
    private const int KeyAt = 2;
    private const int TimeAt = 3;
    private const int HintAt = 4;
    private const int FirstAt = 5;

    // An error repeats no more of an argument.
    private const int ShownBytesMax = 1024;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SLOTSRESTORE-ASYNC", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.DenyOutOfSpace | CommandFlags.NoScript, Group,
            "Takes a key, or a piece of one, from a server that moves it here.", Take)
        {
            Syntax = "step [argument [argument ...]]",
            Complexity = "O(N) where N is the number of bytes.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Cost = new()
            {
                CopiesValue = true,
                Work = static (args, _) => args.Count == FirstAt && IsStep(args[1], "object"u8) ? DumpCommands.EstimateWork(args[HintAt]) : 0,
                Records = static (args, _, view) => WarmKeys(args, view),
            },
            Reach = new() { NeedsAllKeys = static _ => true },
            Event = KeyEvent.Anew("restore"),
        },
        new LocalCommand("SLOTSRESTORE-ASYNC-SELECT", 2, CommandFlags.NoScript | CommandFlags.Fast, Group,
            "Selects the database into which another server moves keys.", Select)
        {
            Syntax = "index",
            Reach = new() { DatabasesAt = static _ => [1] },
            IsIndependent = true,
        },
        new AsyncCommand("SLOTSRESTORE-ASYNC-AUTH", 2, KeySpec.None, CommandFlags.NoScript | CommandFlags.Fast | CommandFlags.NoAuth, Group,
            "Logs in a server that moves keys here.", LoginAsync)
        {
            Syntax = "password",
            Routing = new() { CatchesUp = static _ => true },
            Acl = AclCategories.Connection,
            IsSecret = static (_, at) => at > 0,
        },
        new LocalCommand("SLOTSRESTORE-ASYNC-ACK", 3, CommandFlags.NoScript | CommandFlags.Fast, Group,
            "The answer to a server that moves keys here. No client may send it.", RefuseAnswer)
        {
            Syntax = "errno text",
        },
    ];

    private static void WarmKeys(CommandArgs args, KeyspaceView view)
    {
        var end = IsStep(args[1], "delete"u8) ? args.Count : Math.Min(args.Count, KeyAt + 1);
        for (var at = KeyAt; at < end; at++)
        {
            if (view.WarmHead(args[at]))
            {
                _ = view.Warm(args[at], out _);
            }
        }

        if (IsStep(args[1], "object"u8))
        {
            KeyRecords.OfRestore(args, KeyAt, view);
        }
    }

    private static void RefuseAnswer(ref LocalContext cx)
    {
        cx.Reply.Error("ERR invalid client, permission denied"u8);
        cx.Client.CloseAfterReply();
    }

    private static void Select(ref LocalContext cx)
    {
        if (DatabaseNumber.TryParse(cx.Args[1], cx.Node.IsClusterMode, cx.Node.State.Databases, out var database))
        {
            cx.Client.SelectDatabase(database);
            Answer(cx.Reply, "0"u8, "OK"u8);
            return;
        }

        Answer(cx.Reply, "-1"u8, Quote("invalid DB index ("u8, cx.Args[1]));
        cx.Client.CloseAfterReply();
    }

    private static async ValueTask LoginAsync(AsyncContext cx)
    {
        var hasPassword = !cx.Node.Users.Default.Rights.HasNoPassword;
        if (hasPassword && await LoginCommands.LogInAsync(cx, "default"u8.ToArray(), cx.Args[1]) == LoginOutcome.Accepted)
        {
            Answer(cx.Reply, "0"u8, "OK"u8);
            return;
        }

        Answer(cx.Reply, "-1"u8, hasPassword ? "invalid password"u8 : "Client sent AUTH, but no password is set"u8);
        cx.Connection.CloseAfterReply();
    }

    private static void Take(ref WriteContext cx)
    {
        var error = Refusal(ref cx);
        if (error.IsEmpty)
        {
            error = Run(ref cx, out var result);
            if (error.IsEmpty)
            {
                Answer(cx.Reply, "0"u8, CommandNumbers.Text(result));
                return;
            }
        }

        Answer(cx.Reply, "-1"u8, error);
        (cx.Reply.Client as ClientInfo)?.End?.Invoke();
    }

    /// <summary>The refusals that do not depend on the step; empty: there is none.</summary>
    private static ReadOnlySpan<byte> Refusal(ref WriteContext cx)
    {
        if (cx.Args.Count > KeyAt && cx.Args[KeyAt].Length > StoreLimits.KeyBytesMax)
        {
            return "key is too long"u8;
        }

        if (cx.Args.Count > KeyAt && cx.Level >= Since.GuardedFeeds && cx.State is { HasFeeds: true, IsReplaying: false } && cx.Db.IsFeed(cx.Args[KeyAt]))
        {
            return "the key is the stream of a feed"u8;
        }

        using var moving = new MovingKeys(cx.Db);
        return moving.IsUnderWay ? "the specified DB is being migrated"u8 : default;
    }

    /// <returns>The error, or nothing.</returns>
    private static ReadOnlySpan<byte> Run(ref WriteContext cx, out long result)
    {
        var args = cx.Args;
        var step = args[1];
        result = 1;
        if (IsStep(step, "delete"u8))
        {
            result = args.Count == KeyAt + 1 && cx.Db.Remove(args[KeyAt]) ? 1 : 0;
            return args.Count == KeyAt + 1 ? default : WrongCount(args);
        }

        var isExpire = IsStep(step, "expire"u8);
        if (isExpire ? args.Count != TimeAt + 1 : args.Count <= HintAt)
        {
            return WrongCount(args);
        }

        if (!CommandNumbers.TryParse(args[TimeAt], out var timeToLive) || timeToLive < 0)
        {
            return Quote("invalid TTL value (TTL="u8, args[TimeAt]);
        }

        var expireAtMs = SlotTimes.ExpireAt(timeToLive, cx.NowMs);
        return isExpire ? cx.Db.SetExpiry(args[KeyAt], expireAtMs) ? default : Missing(args)
            : IsStep(step, "string"u8) || IsStep(step, "object"u8) ? Make(ref cx, expireAtMs)
            : Add(ref cx, expireAtMs, out result);
    }

    /// <summary>Makes a key that comes whole.</summary>
    private static ReadOnlySpan<byte> Make(ref WriteContext cx, long expireAtMs)
    {
        var args = cx.Args;
        if (args.Count != FirstAt)
        {
            return WrongCount(args);
        }

        if (cx.Db.Exists(args[KeyAt]))
        {
            return Quote("the specified key already exists ("u8, args[KeyAt]);
        }

        if (IsStep(args[1], "string"u8))
        {
            cx.Db.SetString(args[KeyAt], args[HintAt], expireAtMs);
            return default;
        }

        if (!RdbPayload.TryOpen(args[HintAt], out var value))
        {
            return "invalid payload checksum"u8;
        }

        if (DataType.CodecOf(value) is not { } codec || cx.Level < codec.Level)
        {
            return "invalid payload type"u8;
        }

        var mark = cx.Db.Mark();
        if (ValueDump.TryStore(cx.Db, args[KeyAt], value, expireAtMs, new RdbRules(cx.Level)))
        {
            return default;
        }

        cx.Db.UndoTo(mark);
        return "invalid payload body"u8;
    }

    /// <summary>Adds a piece to a collection.</summary>
    private static ReadOnlySpan<byte> Add(ref WriteContext cx, long expireAtMs, out long length)
    {
        var args = cx.Args;
        length = 0;
        if (PieceForm.Of(args[1]) is not { } form)
        {
            return Encoding.Latin1.GetBytes($"unknown command (argc={args.Count},cmd={Encoding.Latin1.GetString(Shown(args[1]))})");
        }

        if (form.Type.Width == 2 && args.Count % 2 == 0)
        {
            return WrongCount(args);
        }

        if (!CommandNumbers.TryParse(args[HintAt], out var hint) || hint < 0)
        {
            return Quote("invalid Hint value (Hint="u8, args[HintAt]);
        }

        var exists = cx.Db.TryGetInfo(args[KeyAt], out var info);
        if (exists && DataType.Of(info.Kind) != form.Type)
        {
            return Encoding.ASCII.GetBytes($"wrong type (expect={PieceForm.CodeOf(form.Type)},got={PieceForm.CodeOf(DataType.Of(info.Kind))})");
        }

        if (!exists && args.Count == FirstAt)
        {
            return Missing(args);
        }

        if (RefusalOfItems(args, form, new RdbRules(cx.Level)) is { IsEmpty: false } refusal)
        {
            return refusal;
        }

        AddItems(ref cx, form);
        length = form.Type.CountOf(cx.Db, args[KeyAt]);
        _ = cx.Db.SetExpiry(args[KeyAt], expireAtMs);
        return default;
    }

    private static ReadOnlySpan<byte> RefusalOfItems(CommandArgs args, PieceForm form, RdbRules rules)
    {
        var step = form.Type.Width;
        for (var i = FirstAt; i < args.Count; i += step)
        {
            if (form.Type.Parts != ItemParts.Value && args[i].Length > rules.NameBytesMax)
            {
                return "member is too long"u8;
            }

            if (form.HasScores && (args[i + 1].Length != sizeof(double) || double.IsNaN(BinaryPrimitives.ReadDoubleLittleEndian(args[i + 1]))))
            {
                return Encoding.ASCII.GetBytes($"invalid zset score ([{(i - FirstAt) / step}]), bad raw bits");
            }
        }

        return default;
    }

    /// <summary>Stores the words of a piece as the elements of a payload.</summary>
    private static void AddItems(ref WriteContext cx, PieceForm form)
    {
        using var payload = new RespWriter { BytesMax = int.MaxValue };
        RdbWriter.WriteType(payload, form.RdbType);
        RdbWriter.WriteLength(payload, (cx.Args.Count - FirstAt) / form.Type.Width);
        for (var i = FirstAt; i < cx.Args.Count; i++)
        {
            if (form.HasScores && (i - FirstAt) % 2 == 1)
            {
                payload.Raw(cx.Args[i]);
            }
            else
            {
                RdbWriter.WriteString(payload, cx.Args[i]);
            }
        }

        var isStored = form.Type.TryStore(cx.Db, cx.Args[KeyAt], payload.Written, new RdbRules(cx.Level) { Overwrites = true });
        Invariant.Check(isStored, "a piece without a refusal is stored");
    }

    private static bool IsStep(ReadOnlySpan<byte> word, ReadOnlySpan<byte> step) => Ascii.EqualsIgnoreCase(word, step);

    private static ReadOnlySpan<byte> WrongCount(CommandArgs args) =>
        Encoding.Latin1.GetBytes($"wrong number of arguments (argc={args.Count},cmd={Encoding.Latin1.GetString(Shown(args[1]))})");

    private static ReadOnlySpan<byte> Missing(CommandArgs args) => Quote("the specified key doesn't exist ("u8, args[KeyAt]);

    private static ReadOnlySpan<byte> Quote(ReadOnlySpan<byte> before, ReadOnlySpan<byte> word) => (byte[])[.. before, .. Shown(word), (byte)')'];

    private static ReadOnlySpan<byte> Shown(ReadOnlySpan<byte> word) => word[..Math.Min(word.Length, ShownBytesMax)];

    private static void Answer(RespWriter reply, ReadOnlySpan<byte> error, ReadOnlySpan<byte> text)
    {
        reply.ArrayHeader(3);
        reply.Bulk("SLOTSRESTORE-ASYNC-ACK"u8);
        reply.Bulk(error);
        reply.Bulk(text);
    }
}
