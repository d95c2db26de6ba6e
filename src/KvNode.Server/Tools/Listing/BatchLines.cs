using System.Text;
using KvNode.Archive;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>Writes a line for each command of a batch that a query asks for: index, time, user, database and command, with tabs between them.</summary>
internal sealed class BatchLines(CommandTable table, LogQuery query, RespWriter lines)
{
    private readonly KeyMatcher? _key = query.Key is { } key ? new KeyMatcher(Encoding.UTF8.GetBytes(key)) : null;
    private readonly LoggedCommands _commands = new(table);

    public long Count { get; private set; }

    /// <summary>The listed commands that are neither reads in a transaction nor steps of the nodes.</summary>
    public long ClientWrites { get; private set; }

    /// <summary>The listed commands whose batch repeats postponed writes.</summary>
    public long InRepeatingBatches { get; private set; }

    /// <summary>The scripts and functions that only <c>--key</c> has left out. They may have changed such a key without declaring it.</summary>
    public long SkippedScripts { get; private set; }

    /// <exception cref="InvalidDataException">The payload is malformed.</exception>
    public void Write(ulong index, long timeMs, ReadOnlySpan<byte> payload)
    {
        var repeatsWrites = EntryHeader.Read(payload).RepeatsWrites;
        _commands.Read(index, payload, (user, database, row, args) =>
        {
            if (IsOfWantedUser(user) && IsWanted(row, args))
            {
                Count++;
                InRepeatingBatches += repeatsWrites ? 1 : 0;
                ClientWrites += LoggedCommands.IsClientWrite(row) ? 1 : 0;
                lines.Raw(Encoding.ASCII.GetBytes($"{index}\t{Moment.Text(timeMs)}\t"));
                Monitors.Quote(lines, Encoding.Latin1.GetBytes(user));
                lines.Raw(Encoding.ASCII.GetBytes($"\t{database}\t{row.Name.Replace('|', ' ')}"));
                WriteArguments(row, args);
                lines.Raw("\n"u8);
            }
        });
    }

    /// <summary>These reach keys that they do not name, so each can be the answer to the question who changed a key.</summary>
    private static bool ChangesAnyKey(CommandSpec row) => row.Name is "FLUSHALL" or "FLUSHDB" or "SWAPDB" or "PDEL";

    private bool IsOfWantedUser(string user) => query.Users.Length == 0 || query.Users.Contains(user, StringComparer.Ordinal);

    private bool IsWanted(CommandSpec row, CommandArgs args)
    {
        if (query.Commands.Length > 0 && !query.Commands.Contains(row.Name.Split('|')[0], StringComparer.OrdinalIgnoreCase))
        {
            return false;
        }

        if (_key is null || ChangesAnyKey(row))
        {
            return true;
        }

        foreach (var at in new KeyPositions(row, args))
        {
            if (_key.Matches(args[at]))
            {
                return true;
            }
        }

        SkippedScripts += row is WriteCommand { RunsScript: true } ? 1 : 0;
        return false;
    }

    private void WriteArguments(CommandSpec row, CommandArgs args)
    {
        var isShown = new bool[args.Count];
        foreach (var at in new KeyPositions(row, args))
        {
            isShown[at] = true;
        }

        // Commands of nodes and of administrators can hold a password anywhere, such as in an address.
        var showsAll = ChangesAnyKey(row) || (query.ShowsValues && !row.IsOfNodes && !row.Flags.HasFlag(CommandFlags.Admin));
        var hidden = 0;
        for (var i = row.Name.Contains('|', StringComparison.Ordinal) ? 2 : 1; i < args.Count; i++)
        {
            if (isShown[i] || (showsAll && row.IsSecret?.Invoke(args, i) != true))
            {
                lines.Raw(" \""u8);
                Monitors.Quote(lines, args[i], bytesMax: int.MaxValue);
                lines.Raw("\""u8);
            }
            else
            {
                hidden++;
            }
        }

        lines.Raw(hidden > 0 ? Encoding.ASCII.GetBytes($" (+{hidden})") : []);
    }
}
