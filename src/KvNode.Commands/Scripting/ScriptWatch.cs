using System.Diagnostics;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;

namespace KvNode.Commands.Scripting;

/// <summary>Reports the commands of a script to the statistics, MONITOR and ACL LOG, and its lines to the log. One thread at a time.</summary>
/// <remarks>Only the node of the script's client reports. So nothing here may change a reply, the state or the meter.</remarks>
internal sealed class ScriptWatch(ClusterState state)
{
    private const string Origin = "lua";

    // The newest errors of commands. They are counted already, and a script often passes one on.
    private readonly List<byte[]> _errors = [];
    private ClientInfo? _client;
    private string _user = "";
    private string? _description;
    private long _lines;

    /// <summary>Null: the script is not of a client of this node.</summary>
    public ClientInfo? Client => _client;

    /// <param name="client">Null: the script is not of a client of this node.</param>
    public void Begin(ClientInfo? client, string user)
    {
        (_client, _user, _lines) = (client, user, 0);
        if (client?.Unshown is { IsScript: true })
        {
            client.Monitors?.ShowLate(client);
        }
    }

    /// <summary>Counts a command that is about to run.</summary>
    /// <returns>Stopwatch's time; 0: the call is not timed.</returns>
    public long BeginCall(CommandSpec command)
    {
        if (_client is null)
        {
            return 0;
        }

        return (command.Stats.Calls.Add() & command.Stats.UntimedMask) == 0 ? Stopwatch.GetTimestamp() : 0;
    }

    public void EndCall(CommandSpec command, CommandArgs args, long began, int database, ReadOnlySpan<byte> reply)
    {
        if (_client is null)
        {
            return;
        }

        if (began != 0)
        {
            _ = command.Stats.AddTime(Stopwatch.GetTimestamp() - began, _client.Stats?.Settings.TracksLatency ?? true);
        }

        if (reply is [(byte)'-', ..])
        {
            _ = Interlocked.Increment(ref command.Stats.Failed);
            Count(_client, reply[1..^2]);
        }

        if (_client.Monitors is { Any: true } monitors)
        {
            monitors.Show(database, Origin, command, args);
        }
    }

    /// <param name="command">Null: there is no such command.</param>
    public void Reject(CommandSpec? command, ReadOnlySpan<byte> error)
    {
        if (_client is null)
        {
            return;
        }

        Count(_client, error);
        if (command is not null)
        {
            _ = Interlocked.Increment(ref command.Stats.Rejected);
        }
    }

    /// <param name="at">The key or the channel that is the reason.</param>
    public void Deny(Denial denial, CommandSpec command, CommandArgs args, int at)
    {
        if (_client is not null)
        {
            _client.CountRefusal();
            AddDenial(_client, denial, AccessLog.SubjectOf(denial, command, args, at));
        }
    }

    /// <summary>The command has passed the check of its arguments, and its handler has answered NOPERM (<see cref="ReadableKeys"/>).</summary>
    public void DenyByHandler(CommandSpec command, CommandArgs args)
    {
        if (_client is not null)
        {
            AddDenial(_client, Denial.Key, command is WriteCommand ? state.Users.Refusals.KeyOfDeniedWrite : AccessLog.SubjectOf(Denial.Key, command, args, at: 0));
        }
    }

    public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message)
    {
        if (_client is null || level < state.Scripts.LogLevel || _lines++ > CommandLimits.ScriptLogLinesMax)
        {
            return;
        }

        var line = _lines > CommandLimits.ScriptLogLinesMax ? "(further lines of this run are dropped)"
            : message.Length > CommandLimits.ScriptLogLineBytesMax ? Encoding.UTF8.GetString(message[..CommandLimits.ScriptLogLineBytesMax]) + "..."
            : Encoding.UTF8.GetString(message);
        state.Scripts.Logged?.Invoke(level, _user, line);
    }

    /// <summary>Counts the errors in the script's own reply.</summary>
    /// <param name="args">The command that has run the script.</param>
    /// <param name="reply">Empty: the client does not get it.</param>
    public void End(CommandArgs args, ReadOnlySpan<byte> reply)
    {
        if (_client is not null && (reply is [(byte)'-', ..] || reply.IndexOf("\n-"u8) >= 0) && TryCountErrors(_client, reply)
            && reply[0] != '-' && state.Table.TryFindRow(args, out var command))
        {
            // The executor sees only an error that is the whole reply.
            _ = Interlocked.Increment(ref command.Stats.Failed);
        }

        (_client, _description) = (null, null);
        _errors.Clear();
    }

    private void AddDenial(ClientInfo client, Denial denial, string subject) =>
        state.Users.Refusals.Add(denial, Origin, subject, _user, client, _description ??= client.Describe());

    private bool TryCountErrors(ClientInfo client, ReadOnlySpan<byte> reply)
    {
        var hasError = false;
        for (var reader = new ReplyReader(reply); !reader.Rest.IsEmpty;)
        {
            if (reader.Read(out var text, out _) != '-')
            {
                continue;
            }

            hasError = true;
            if (!IsCounted(text))
            {
                client.CountError(text);
            }
        }

        return hasError;
    }

    /// <summary>An error that ends the script has the script's name and line behind it.</summary>
    private bool IsCounted(ReadOnlySpan<byte> text)
    {
        foreach (var error in _errors)
        {
            if (text.StartsWith(error))
            {
                return true;
            }
        }

        return false;
    }

    private void Count(ClientInfo client, ReadOnlySpan<byte> error)
    {
        client.CountError(error);
        if (IsCounted(error))
        {
            return;
        }

        if (_errors.Count == CommandLimits.ScriptErrorsKept)
        {
            _errors.RemoveAt(0);
        }

        _errors.Add(error[..Math.Min(error.Length, CommandLimits.RefusedNameBytesMax)].ToArray());
    }
}
