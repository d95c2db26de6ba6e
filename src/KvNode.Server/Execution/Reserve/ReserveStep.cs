using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>One write, script or transaction of a payload, with the <see cref="SpaceUse"/> of its commands.</summary>
internal ref struct ReserveStep
{
    private int _uses;

    public ReadOnlySpan<byte> Raw { get; private set; }

    /// <summary>A node stores data for itself or for another server. It must not get a part of its writes through.</summary>
    public bool IsOfNodes { get; private set; }

    /// <summary>A command is one with which workers wait for jobs.</summary>
    public bool MayBlock { get; private set; }

    public readonly bool OnlyFrees => !Has(SpaceUse.Adds) && !Has(SpaceUse.Registers) && !Has(SpaceUse.Delegates);

    /// <summary>Takes a step off the front of commands in which <see cref="EntryCheck"/> finds no fault.</summary>
    public static ReserveStep Take(CommandsAhead parser, scoped ref ReadOnlySpan<byte> commands, scoped ref ArgRange[] ranges)
    {
        var step = default(ReserveStep);
        scoped var rest = commands;
        for (var left = 1L; left > 0; left--)
        {
            var spec = parser.Parse(ref rest, ref ranges, out var args);
            if (spec is TransactionCommand)
            {
                left += TransactionHeader.ReadCount(args);
            }
            else if (spec is WriteCommand)
            {
                var sent = (WriteCommand)RunAsCommands.SentBy(spec, ref args);
                step.Note(sent, args);
            }
        }

        step.Raw = commands[..^rest.Length];
        commands = commands[step.Raw.Length..];
        return step;
    }

    public readonly bool Has(SpaceUse use) => (_uses & (1 << (int)use)) != 0;

    private void Note(WriteCommand command, scoped CommandArgs args)
    {
        var use = command.SpaceOf(args);
        _uses |= 1 << (int)use;
        MayBlock |= command.Wait is not null;
        if (use is SpaceUse.Adds or SpaceUse.Delegates)
        {
            IsOfNodes |= command.IsOfNodes;
        }
    }
}
