using System.Text;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Codis;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The cluster as a replica of another Redis.</summary>
internal static class SourceCommands
{
    private const int HostBytesMax = 253;

    // Of a key, in a message.
    private const int NameBytesMax = 100;

    /// <summary>Commands of RAFT.</summary>
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("RAFT|FOLLOW", -4, KeySpec.None, CommandFlags.Admin | CommandFlags.AnyKey | CommandFlags.NoScript, "raft",
            "Replaces all keys by those of another Redis, and follows its writes. Clients can then only read. AGAIN copies all keys anew. "
            + "With XX the cluster must follow a Redis already.", Follow)
        {
            Syntax = "host port [AGAIN | XX]",
            Reach = new() { HasAllDatabases = true },
            IsSecret = static (args, at) => IsUrl(args[at]),
            HiddenFlags = CommandFlags.Write,
            Event = KeyEvent.None,
            Budget = BudgetRule.Exempt,
            Routing = new() { Crossing = Crossing.DataPort },
        },
        new WriteCommand("RAFT|UNFOLLOW", 2, KeySpec.None, CommandFlags.Admin | CommandFlags.AnyKey | CommandFlags.NoScript, "raft",
            "Keeps the keys of the other Redis, and lets clients write again.", EndFollowing)
        {
            HiddenFlags = CommandFlags.Write,
            Event = KeyEvent.None,
            Budget = BudgetRule.Exempt,
            Routing = new() { Crossing = Crossing.DataPort },
        },
    ];

    /// <summary>The leader gives them to the log, and no client can.</summary>
    public static CommandSpec[] OfNodes { get; } =
    [
        new WriteCommand("SOURCE", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Begins a transaction of what comes from the source, and notes the place up to which all is stored.", NotePosition)
        {
            Syntax = "place [SKIP]",
            HiddenFlags = CommandFlags.Write,
        },
        new WriteCommand("LOAD", -4, KeySpec.At(1), CommandFlags.NoScript, "server",
            "Stores a key as it stands in the source's file. With a further argument, these are more elements of its collection.", Load)
        {
            Syntax = "key milliseconds value [MORE | <FIRST | MORE> piece]",
            HiddenFlags = CommandFlags.Write,
        },
    ];

    /// <summary>Somebody has written a URL in the place of a host. It may have a password, and INFO and the log show the host.</summary>
    public static bool IsUrl(ReadOnlySpan<byte> host) => host.ContainsAny("@/"u8);

    /// <summary>A key as a message shows it.</summary>
    public static string NameOf(ReadOnlySpan<byte> key) => MoveAddress.NameOf(key[..Math.Min(key.Length, NameBytesMax)].ToArray());

    private static void Follow(ref WriteContext cx)
    {
        var host = cx.Args[2];
        var isAgain = cx.Args.Count == 5 && Ascii.EqualsIgnoreCase(cx.Args[4], "AGAIN"u8);
        var isChange = cx.Args.Count == 5 && Ascii.EqualsIgnoreCase(cx.Args[4], "XX"u8) && cx.Level >= Since.SourceOptions;
        if (cx.Args.Count > 4 && !isAgain && !isChange)
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (SlotTable.In(cx.Db) is not null)
        {
            cx.Reply.Error(cx.Level < Since.ShardRefusals ? "ERR a shard cannot follow another Redis; kvnode sync writes to a Redis Cluster"u8
                : "ERR REPLICAOF not allowed in cluster mode. A shard cannot follow another Redis; kvnode sync writes to a Redis Cluster"u8);
        }
        else if (isChange && cx.State.Source.Current is null)
        {
            cx.Reply.Error("ERR The cluster follows no Redis"u8);
        }
        else if (!int.TryParse(cx.Args[3], out var port) || port is < 0 or > 65535)
        {
            cx.Reply.Error("ERR Invalid master port"u8);
        }
        else if (host.IsEmpty || host.Length > HostBytesMax || host.ContainsAnyInRange((byte)0, (byte)' ') || (cx.Level >= Since.CheckedAddresses && IsUrl(host)))
        {
            cx.Reply.Error("ERR Invalid master host"u8);
        }
        else
        {
            var source = new Source(Encoding.UTF8.GetString(host), port);
            if (isAgain || cx.State.Source.Current?.Address != source.Address)
            {
                // A full sync from another source may have been under way. Nobody would remove its remains.
                cx.Db.ClearAside();
                cx.State.Source.Change(cx.Db, source.Text);
            }

            cx.Reply.Ok();
        }
    }

    private static void EndFollowing(ref WriteContext cx)
    {
        cx.Db.ClearAside();
        cx.State.Source.Change(cx.Db, default);
        cx.Reply.Ok();
    }

    private static void NotePosition(ref WriteContext cx)
    {
        var state = cx.State.Source;
        state.BeginReplay(skips: cx.Args.Count > 2);
        var before = state.Current;
        if (before is null || !cx.Args[1].SequenceEqual(before.Text))
        {
            state.Change(cx.Db, cx.Args[1]);
            if (state.Current!.Phase == SourcePhase.Copy)
            {
                cx.Db.ClearAside();
            }
            else if (before?.Phase == SourcePhase.Copy)
            {
                cx.Db.TakeAside();
            }
        }

        cx.Reply.Integer(state.Current!.Revision);
    }

    /// <summary>From level 5 on, the last of six words is the number of a <see cref="ValuePiece"/>.</summary>
    private static void Load(ref WriteContext cx)
    {
        var piece = cx.Level >= Since.StreamsInPieces && cx.Args.Count == 6 && int.TryParse(cx.Args[5], out var number) ? (ValuePiece)number : ValuePiece.None;
        var isFirst = cx.Args.Count == 4 || (piece != ValuePiece.None && cx.Args[4].SequenceEqual("FIRST"u8));

        // Clients see the keys when all are there.
        using var aside = new SelectedDatabase(cx.Db, KeyspaceView.AsideOf(cx.Db.Database));
        if (!CommandNumbers.TryParse(cx.Args[2], out var expireAtMs) || (expireAtMs != 0 && expireAtMs <= cx.WallMs))
        {
            // Nobody would see the key. Its earlier pieces are no sound value.
            _ = piece != ValuePiece.None && cx.Db.Remove(cx.Args[1]);
            cx.Reply.Ok();
        }
        else if (TryLoad(cx.Db, cx.Args[1], cx.Args[3], piece, isFirst, expireAtMs, cx.Level))
        {
            cx.Reply.Ok();
        }
        else
        {
            cx.Reply.Error(Encoding.UTF8.GetBytes($"ERR {ProblemOf(cx.Args[1], cx.Args[3], new RdbRules(cx.Level))}"));
        }
    }

    /// <returns>False: the value cannot be stored. Then nothing stays of its key, because a part of a collection would look like all.</returns>
    public static bool TryLoad(WriteView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ValuePiece piece, bool isFirst, long expireAtMs, int level)
    {
        if (isFirst)
        {
            _ = view.Remove(key);
        }
        else if (!view.Exists(key))
        {
            // An earlier part was refused, and said so.
            return true;
        }

        var isStored = ValueDump.TryStore(
            view, key, value, isFirst ? view.ClockOffset.FromWall(expireAtMs) : 0, new RdbRules(level) { IsFromSource = true }, piece);
        if (!isStored)
        {
            _ = view.Remove(key);
        }

        return isStored;
    }

    /// <summary>Says why a value cannot be stored. People read it, and it decides nothing.</summary>
    public static string ProblemOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, RdbRules rules)
    {
        var name = NameOf(key);
        var codec = DataType.CodecOf(value);
        if (codec?.Level <= rules.Level && codec.FaultOf(value) is { } fault)
        {
            return $"its key '{name}' has a value that KvNode cannot read: {fault}";
        }

        var longest = (codec as PlainType)?.LongestName(value);
        return longest > rules.NameBytesMax
            ? $"its key '{name}' has a member or a field of {longest} bytes, and here they have at most {rules.NameBytesMax}"
            : $"its key '{name}' has a value that KvNode cannot read";
    }
}
