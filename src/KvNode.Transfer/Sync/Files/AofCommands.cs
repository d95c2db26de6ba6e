using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The commands of append-only files, one after the other. It follows SELECT, MULTI and EXEC itself.</summary>
/// <remarks><code>
/// file = [dump] (command | annotation)...      only the first file has a dump; each file begins in database 0
/// annotation = "#" text LF                     such as #TS:1700000000
/// </code></remarks>
/// <param name="start">The offset in the first file behind its dump.</param>
internal sealed class AofCommands(IReadOnlyList<FilePart> parts, long start) : IDisposable
{
    private const int NameBytesMax = 50;

    private readonly CommandReader _reader = new(new RespLimits { ValueBytesMax = (int)CommandLimits.ValueBytes.Max, CommandBytesMax = int.MaxValue });

    // The rest of the commands that stand for the one in hand.
    private readonly Queue<byte[]> _plain = new();
    private RdbInput _input = parts[0].From(start);
    private int _part;

    // Offsets in the present file: of the input's first byte, of the command in hand, and of the open MULTI (-1: none).
    private long _inputAt = start;
    private long _commandAt;
    private long _transactionAt = -1;
    private long _earlierBytes;

    // The position after the last command that has the right form.
    private long _soundEnd = start;

    /// <inheritdoc cref="SourceStream.HasFieldTimes"/>
    public bool HasFieldTimes { get; init; }

    /// <summary>Redis logs a command as its client has named it, and those that it makes itself by their real names. So both names count.</summary>
    public CommandRenames? Renames { get; init; }

    /// <summary>The database that the file has selected.</summary>
    public int Database { get; private set; }

    /// <summary>Bytes of all files up to the end of the command in hand. It also names that command.</summary>
    public long Position => _earlierBytes + Offset;

    /// <summary>The command in hand and the one before it are in the same transaction.</summary>
    public bool ContinuesTransaction { get; private set; }

    /// <summary>The file and the offset of the command in hand, for messages.</summary>
    public string Place => $"{Part.Name}, offset {_commandAt}";

    public bool IsInLastFile => _part == parts.Count - 1;

    /// <summary>The bytes of the present file before the command in hand, or before its transaction.</summary>
    public long WholeBytes => _transactionAt < 0 ? _commandAt : _transactionAt;

    /// <summary>After bytes that do not have the form of a command: the rest of the present file after its last command. Else 0.</summary>
    public long CorruptTailBytes { get; private set; }

    private FilePart Part => parts[_part];

    private long Offset => _inputAt + _input.Taken;

    private long TailBytes => Part.Length - Math.Max(0, _soundEnd - _earlierBytes);

    public void Dispose() => _reader.Dispose();

    /// <param name="spec">Null: KvNode has no such command, or it is one of search.</param>
    /// <param name="args">Valid until the next call.</param>
    /// <exception cref="InvalidDataException">The bytes are wrong.</exception>
    /// <exception cref="EndOfStreamException">A file ends within a command or a transaction.</exception>
    public bool TryRead(out CommandSpec? spec, out CommandArgs args)
    {
        ContinuesTransaction = _transactionAt >= 0 || _plain.Count > 0;
        while (_plain.Count > 0 || TryFindCommand())
        {
            if (_plain.TryDequeue(out var plain))
            {
                args = CommandReader.Parse(plain);
            }
            else if (PlainCommands.Of(args = WithRealName(ReadWords()), HasFieldTimes) is { } commands)
            {
                Array.ForEach(commands, _plain.Enqueue);
                continue;
            }

            spec = !SkippedSearch.Covers(args) && CommandTable.Default.TryFindForClients(args, out var found) ? found : null;
            if (spec?.ArityFits(args.Count) == false)
            {
                throw Damage($"{NameOf(args)} has a wrong number of arguments");
            }

            if (!TryFollow(spec, args))
            {
                return true;
            }
        }

        spec = null;
        args = default;
        return false;
    }

    /// <summary>Reads the number of a database in the command in hand.</summary>
    public int DatabaseIn(ReadOnlySpan<byte> word) =>
        CommandNumbers.TryParseInt(word, out var number) && number >= 0 ? number : throw Damage("the number of a database is wrong");

    public static string NameOf(CommandArgs args) =>
        PrintableText.Of(Encoding.Latin1.GetString(args[0][..Math.Min(args[0].Length, NameBytesMax)]).ToUpperInvariant());

    private CommandArgs WithRealName(CommandArgs args)
    {
        _ = Renames?.TryTranslate(ref args);
        return args;
    }

    /// <returns>False: the command is for the target.</returns>
    private bool TryFollow(CommandSpec? spec, CommandArgs args)
    {
        switch (spec)
        {
            case { Name: "SELECT" }:
                Database = DatabaseIn(args[1]);
                return true;
            case { Name: "MULTI" }:
                _transactionAt = _transactionAt < 0 ? _commandAt : throw Damage("MULTI stands within a transaction");
                return true;
            case { Name: "EXEC" }:
                _transactionAt = _transactionAt >= 0 ? -1 : throw Damage("EXEC has no MULTI before it");
                ContinuesTransaction = false;
                return true;
            case { Name: "PING" or "PUBLISH" }:
                return true;
            case null:
            case WriteCommand when !spec.Flags.HasFlag(CommandFlags.Admin) || spec.Keys != KeySpec.None:
            case ReadCommand when spec.Keys != KeySpec.None && !spec.Flags.HasFlag(CommandFlags.PubSub):
                return false;
            default:
                throw Damage($"{NameOf(args)} is no command of an append-only file");
        }
    }

    /// <summary>Passes over annotations and the ends of files.</summary>
    private bool TryFindCommand()
    {
        while (true)
        {
            _commandAt = Offset;
            if (Offset == Part.Length)
            {
                if (_transactionAt >= 0)
                {
                    throw Truncation();
                }

                if (IsInLastFile)
                {
                    return false;
                }

                _earlierBytes += Part.Length;
                (_input, _inputAt, Database) = (parts[++_part].From(0), 0, 0);
                continue;
            }

            _input.Fill();
            if (_input.Buffered[0] != '#')
            {
                return _input.Buffered[0] == '*' ? true : throw Corruption(WhatStandsHere());
            }

            do
            {
                FillWithinCommand();
            }
            while (_input.ReadByte() != '\n');
        }
    }

    private CommandArgs ReadWords()
    {
        while (true)
        {
            FillWithinCommand();
            var status = _reader.TryRead(_input.Buffered, out var taken, out var args);
            _input.Take(taken);
            if (status == ReadStatus.Command)
            {
                // The reader passes over an array without words, and Redis does not load it.
                _soundEnd = args.Raw.Length == Offset - _commandAt ? Position : throw Corruption("a command has no words");
                return args;
            }

            if (status != ReadStatus.NeedMore)
            {
                throw Corruption($"a command is damaged ({Encoding.Latin1.GetString(_reader.Error)})");
            }
        }
    }

    private void FillWithinCommand()
    {
        if (Offset == Part.Length)
        {
            // Zeros in the place of a line's end make the reader wait for more.
            if (Part.Read(Offset - 1, 1) is [0])
            {
                CorruptTailBytes = TailBytes;
            }

            throw Truncation();
        }

        _input.Fill();
    }

    private string WhatStandsHere() => (_commandAt, Part.Head) switch
    {
        (0, [0x1F, 0x8B, ..] or [0x28, 0xB5, 0x2F, 0xFD, ..] or [0xFD, (byte)'7', ..] or [(byte)'B', (byte)'Z', (byte)'h', ..] or [0x04, 0x22, 0x4D, 0x18, ..]) =>
            "the file is compressed; unpack it into a pipe, as in: zcat FILE | kvnode sync - TARGET",
        (0, _) when _part == 0 => "this is neither an RDB file nor an append-only file, and the name of a manifest ends with " + AofManifest.Extension,
        _ when _part == 0 && _commandAt == _inputAt => "the bytes behind the end of the dump are no commands",
        _ => "these bytes are no command",
    };

    private InvalidDataException Damage(string problem) => new($"{Place}: {PrintableText.Of(problem)}");

    private InvalidDataException Corruption(string problem)
    {
        CorruptTailBytes = TailBytes;
        return Damage(problem);
    }

    private EndOfStreamException Truncation() =>
        new($"{Part.Name} is truncated: it ends within a {(_transactionAt < 0 ? "command" : "transaction")}. "
            + $"Its first {WholeBytes} of {Part.Length} bytes are whole, and 'redis-check-aof --fix' cuts off the rest");
}
