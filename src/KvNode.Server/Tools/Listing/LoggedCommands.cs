using System.Globalization;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Tools;

/// <summary>Reads the commands of logged batches as their clients have sent them. It skips the commands that were refused for lack of space.</summary>
internal sealed class LoggedCommands(CommandTable table)
{
    private const string UnknownUser = "(unknown)";
    private const string NodeUser = "(node)";

    private ArgRange[] _ranges = new ArgRange[16];

    /// <param name="args">They are valid during the call.</param>
    public delegate void Visitor(string user, int database, CommandSpec row, CommandArgs args);

    /// <summary>The command is neither a read in a transaction nor a step of the nodes.</summary>
    public static bool IsClientWrite(CommandSpec row) => !row.IsOfNodes && !row.Flags.HasFlag(CommandFlags.ReadOnly);

    /// <exception cref="InvalidDataException">The payload is malformed.</exception>
    public void Read(ulong index, ReadOnlySpan<byte> payload, Visitor visit)
    {
        var header = EntryHeader.Read(payload);
        var rest = EntryHeader.CommandsOf(payload);
        var users = header.HasUsers ? BatchUsers.Read(payload, header) : null;
        var verdicts = ReserveVerdicts.Read(payload, header);
        var (database, command, leftOfTransaction) = (0, -1, 0u);
        while (!rest.IsEmpty)
        {
            if (!CommandReader.TryParse(rest, ref _ranges, out var args, out var consumed) || !table.TryFindRow(args, out var row))
            {
                throw new InvalidDataException($"entry {index} holds a command that this program does not know");
            }

            rest = rest[consumed..];
            if (row.Name == "SELECT")
            {
                // A transaction stays in its database if the number is wrong.
                if (int.TryParse(args[1], CultureInfo.InvariantCulture, out var selected))
                {
                    database = selected;
                }

                continue;
            }

            (command, leftOfTransaction) = leftOfTransaction > 0 ? (command, leftOfTransaction - 1) : (command + 1, 0);
            if (row is TransactionCommand)
            {
                leftOfTransaction = TransactionHeader.ReadCount(args);
                continue;
            }

            var user = users?.ElementAtOrDefault(command).Name ?? RunAsCommands.UserOf(row, args) ?? UnknownUser;
            row = RunAsCommands.SentBy(row, ref args);
            if (verdicts.ElementAtOrDefault(command) != ReserveVerdicts.Refused)
            {
                visit(user.Length == 0 ? NodeUser : user, database, row, args);
            }
        }
    }
}
