using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>MIGRATE: moves keys to a Redis or another KvNode by RESTORE. Each key is deleted here after the other server has confirmed
/// it.</summary>
internal static class MigrateCommand
{
    private const int KeyAt = 3;
    private const int OptionsAt = 6;
    private const int DefaultTimeoutMs = 1000;

    public static CommandSpec Row { get; } =
        new AsyncCommand("MIGRATE", -6, KeySpec.At(KeyAt), CommandFlags.Write | CommandFlags.MovableKeys | CommandFlags.NoScript, "generic",
            "Moves keys to another server.", MoveAsync)
        {
            Syntax = "host port key destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password] [KEYS key [key ...]]",
            Complexity = "O(N) where N is the number of bytes of the values.",
            Since = "2.6.0",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            HiddenFlags = CommandFlags.NoScript,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Reach = new() { NeedsAllKeys = static args => args[KeyAt].IsEmpty },
            KeyRules = new() { ListedAt = FindListedKeys },
            Tips = ["nondeterministic_output"],

            // A key of the name AUTH hides the next one, which does no harm.
            IsSecret = static (args, at) => at > 6 && (args.IsBehind(at, "AUTH"u8) || args.IsBehind(at, "AUTH2"u8, within: 2)),
        };

    private static int FindListedKeys(CommandArgs args)
    {
        for (var i = OptionsAt; i < args.Count - 1; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "KEYS"u8))
            {
                return args[KeyAt].IsEmpty ? i + 1 : -1;
            }

            i += Ascii.EqualsIgnoreCase(args[i], "AUTH"u8) ? 1 : Ascii.EqualsIgnoreCase(args[i], "AUTH2"u8) ? 2 : 0;
        }

        return 0;
    }

    private static async ValueTask MoveAsync(AsyncContext cx)
    {
        if (!TryRead(cx, out var order) || !await cx.CatchUpAsync())
        {
            return;
        }

        using (var view = cx.Node.OpenView())
        {
            view.Database = cx.Client.Database;
            order = order with { Keys = order.Keys.FindAll(key => view.Exists(key)) };
        }

        if (order.Keys.Count == 0)
        {
            cx.Reply.SimpleString("NOKEY"u8);
            return;
        }

        var turn = cx.Node.State.Moves.TurnOf(cx.Client.Database);
        await turn.WaitAsync(cx.Gone);
        try
        {
            var error = await new Migration(cx, order).RunAsync();
            if (error is null)
            {
                cx.Reply.Ok();
            }
            else
            {
                cx.Reply.Error(Encoding.Latin1.GetBytes(error));
            }
        }
        finally
        {
            _ = turn.Release();
        }
    }

    private static bool TryRead(AsyncContext cx, out MigrateOrder order)
    {
        var args = cx.Args;
        order = new MigrateOrder(new MoveTarget("", 0, 0), 0, [args[KeyAt]]);
        for (var i = OptionsAt; i < args.Length; i++)
        {
            var left = args.Length - i - 1;
            switch (Encoding.ASCII.GetString(args[i]).ToUpperInvariant())
            {
                case "COPY":
                    order = order with { IsCopy = true };
                    break;
                case "REPLACE":
                    order = order with { Replaces = true };
                    break;
                case "AUTH" when left >= 1:
                    order = order with { Login = [args[++i]] };
                    break;
                case "AUTH2" when left >= 2:
                    order = order with { Login = [args[++i], args[++i]] };
                    break;
                case "KEYS" when args[KeyAt].Length > 0:
                    return cx.Reply.Refuse("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"u8);
                case "KEYS":
                    order = order with { Keys = [.. args[(i + 1)..]] };
                    i = args.Length;
                    break;
                default:
                    return cx.Reply.Refuse(RespError.Syntax);
            }
        }

        if (!CommandNumbers.TryParseInt(args[5], out var timeout) || !CommandNumbers.TryParseInt(args[4], out var database)
            || !CommandNumbers.TryParseInt(args[2], out var port) || port is < 1 or > ushort.MaxValue)
        {
            return cx.Reply.Refuse(RespError.NotInteger);
        }

        var target = new MoveTarget(MoveAddress.NameOf(args[1]), port, timeout > 0 ? timeout : DefaultTimeoutMs);
        order = order with { Target = target, Database = database };
        return true;
    }
}

/// <summary>The keys that MIGRATE names, and where they go.</summary>
internal sealed record MigrateOrder(MoveTarget Target, int Database, List<byte[]> Keys)
{
    public bool IsCopy { get; init; }

    public bool Replaces { get; init; }

    /// <summary>Password, or user and password; empty: no login.</summary>
    public byte[][] Login { get; init; } = [];
}

/// <summary>One MIGRATE under way.</summary>
internal sealed class Migration(AsyncContext cx, MigrateOrder order)
{
    private const string Connecting = "IOERR error or timeout connecting to the client";
    private const string Writing = "IOERR error or timeout writing to target instance";
    private const string Reading = "IOERR error or timeout reading to target instance";
    private const string Itself = "ERR " + MoveConnection.OwnCluster;

    private bool _isBroken;

    // The other server has the present key from here.
    private bool _hasCopy;

    /// <returns>The first error. The other keys have moved all the same, if the connection has not failed.</returns>
    public async ValueTask<string?> RunAsync()
    {
        var (connection, failure, _) = await MoveConnection.OpenAsync(cx, order.Target, mayBeOwn: order.Database != cx.Client.Database, cx.Gone);
        using var end = connection;
        if (connection is null)
        {
            return failure switch
            {
                ConnectFailure.OwnCluster => Itself,
                ConnectFailure.UnknownHost or ConnectFailure.TimedOut => Connecting,
                _ => Writing,
            };
        }

        var error = await AskAsync(connection, Greeting()) ?? await RefuseOwnAsync(connection);
        for (var i = 0; i < order.Keys.Count && !_isBroken && (i > 0 || error is null); i++)
        {
            var problem = order.IsCopy ? await SendAsync(connection, order.Keys[i], order.Replaces) : await MoveAsync(connection, order.Keys[i]);
            error ??= problem;
        }

        return error;
    }

    /// <summary>A name or a proxy may lead to this cluster, too. There the old value that is sent could replace a newer one.</summary>
    /// <returns>The error, or null.</returns>
    private async ValueTask<string?> RefuseOwnAsync(MoveConnection connection)
    {
        if (order.Database != cx.Client.Database)
        {
            return null;
        }

        try
        {
            using var soon = Soon(cx.Gone);
            await connection.Client.SendAsync("*2\r\n$8\r\nSENTINEL\r\n$4\r\nMYID\r\n"u8.ToArray(), soon.Token);
            var id = ReplyReader.TextOf((await connection.Client.ReadAsync(soon.Token)).Span);
            return cx.Node.Members.Any(member => $"{member.Id:x40}" == id) ? Itself : null;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return Reading;
        }
    }

    /// <summary>Sends a key until nobody writes it meanwhile, and deletes it here.</summary>
    private async ValueTask<string?> MoveAsync(MoveConnection connection, byte[] key)
    {
        var began = Environment.TickCount64;
        _hasCopy = false;
        while (true)
        {
            var (batch, refusal) = await SlotBatch.BeginAsync(cx, withTags: false, key);
            if (batch is not { HasKeys: true })
            {
                // Without a refusal, the key has gone by itself. Then the other server must not have it either.
                return refusal.Length > 0 ? ReplyReader.TextOf(refusal) : _hasCopy ? await TakeBackAsync(connection, key) : null;
            }

            var (isAgain, error) = await MoveAsync(connection, batch, key, _hasCopy || order.Replaces);
            if (!isAgain)
            {
                return error;
            }

            if (Environment.TickCount64 - began > TransferLimits.MoveHoldMilliseconds + order.Target.TimeoutMs)
            {
                // The target may be another address of this cluster that does not say so, and a deletion would hit the key itself. With
                // REPLACE, the next try replaces the copy.
                return (order.Replaces || !_hasCopy ? null : await TakeBackAsync(connection, key)) ?? "ERR the keys change all the time";
            }
        }
    }

    /// <summary>Deletes the key at the other server, which has an old value of it.</summary>
    private ValueTask<string?> TakeBackAsync(MoveConnection connection, byte[] key)
    {
        var command = new RespWriter();
        command.Command("DEL"u8, key);
        return AskAsync(connection, [command]);
    }

    /// <returns>Whether somebody has written the key meanwhile, so that it must be sent again; else the error, or null.</returns>
    private async ValueTask<(bool IsAgain, string? Error)> MoveAsync(MoveConnection connection, SlotBatch batch, byte[] key, bool replaces)
    {
        try
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cx.Gone);
            if (await batch.HoldWhileAsync(Task.Run(async () => await SendAsync(connection, key, replaces, stop.Token)), stop) is { } error)
            {
                return (false, error);
            }

            var (_, changed, problem) = await batch.DeleteAsync();
            return (changed > 0, problem is null ? null : ReplyReader.TextOf(problem));
        }
        finally
        {
            await batch.KeepAsync();
        }
    }

    private async ValueTask<string?> SendAsync(MoveConnection connection, byte[] key, bool replaces, CancellationToken stop = default)
    {
        using var command = KeyMessages.NewWriter(cx.Node);
        command.ArrayHeader(replaces ? 5 : 4);
        command.Bulk("RESTORE"u8);
        try
        {
            using var view = cx.Node.OpenView();
            view.Database = cx.Client.Database;
            if (ValueDump.RefusalOf(view, key) is { } refusal)
            {
                return refusal;
            }

            if (!KeyMessages.TryWritePayload(command, view, key, view.ClockMs))
            {
                return null;
            }
        }
        catch (NoPayloadException e)
        {
            return e.Message;
        }

        if (replaces)
        {
            command.Bulk("REPLACE"u8);
        }

        _hasCopy = true;
        return await AskAsync(connection, [command], stop);
    }

    private RespWriter[] Greeting()
    {
        var select = new RespWriter();
        select.Select(order.Database);
        if (order.Login.Length == 0)
        {
            return [select];
        }

        var login = new RespWriter();
        login.Command(["AUTH"u8.ToArray(), .. order.Login]);
        return [login, select];
    }

    /// <summary>Sends commands, and waits for their answers.</summary>
    /// <returns>The first error, or null.</returns>
    private async ValueTask<string?> AskAsync(MoveConnection connection, RespWriter[] commands, CancellationToken stop = default)
    {
        string? error = null;
        var step = Writing;
        try
        {
            foreach (var command in commands)
            {
                using (command)
                {
                    using var soon = Soon(stop);
                    await connection.Client.SendAsync(command.WrittenMemory, soon.Token);
                }
            }

            step = Reading;
            foreach (var _ in commands)
            {
                using var soon = Soon(stop);
                var reply = await connection.Client.ReadAsync(soon.Token);
                error ??= (char)reply.Span[0] switch
                {
                    '+' or ':' => null,
                    '-' => $"ERR Target instance replied with error: {ReplyReader.TextOf(reply.Span)}",

                    // Such a target has not stored the key.
                    _ => throw new ReplyFormatException(ReplyReader.TextOf(reply.Span)),
                };
            }

            return error;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            _isBroken = true;
            return step;
        }
    }

    private CancellationTokenSource Soon(CancellationToken stop)
    {
        var soon = CancellationTokenSource.CreateLinkedTokenSource(stop, cx.Gone);
        soon.CancelAfter(order.Target.TimeoutMs);
        return soon;
    }
}
