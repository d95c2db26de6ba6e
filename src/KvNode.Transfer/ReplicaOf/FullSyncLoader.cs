using KvNode.Commands;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>All keys of a source, on their way into the log. They replace the cluster's own when all are there.</summary>
/// <param name="skipped">Null: what cannot be stored ends the full sync.</param>
/// <param name="level">The cluster's level.</param>
/// <param name="valueBytesMax">A longer string ends the full sync, and is never skipped.</param>
/// <param name="directory">For what does not fit into memory.</param>
internal sealed class FullSyncLoader(PsyncConnection connection, SourceLog log, SkippedData? skipped, int level, int valueBytesMax, string directory) : ISourceCopy
{
    /// <summary>PERSISTED as the id of a stopped full sync. No link uses the id of <see cref="SourcePhase.Copy"/>.</summary>
    public const string StoppedId = "stopped";

    private readonly SourceFile _input = new(connection);
    private readonly List<byte[]> _libraries = [];

    public long Keys { get; private set; }

    /// <summary>The source has data that the cluster cannot store, so another full sync would end as this one has.</summary>
    public bool IsStopped { get; private set; }

    /// <inheritdoc cref="RdbFile.ModuleNotes"/>
    public IReadOnlyList<string> ModuleNotes { get; private set; } = [];

    public long BytesInAll => _input.BytesInAll;

    public long Bytes => _input.Bytes;

    /// <summary>Stores what the source sends after +FULLRESYNC.</summary>
    /// <param name="id">The name of its history.</param>
    /// <param name="offset">The offset in its stream.</param>
    /// <param name="requireRoom">Sends the last keys, and throws if they must not replace the cluster's own.</param>
    /// <exception cref="RdbFormatException">The source sent what cannot be stored.</exception>
    public void Run(string id, long offset, Action requireRoom)
    {
        _input.Open();
        using var file = new RdbFile(connection.Input, TransferLimits.SourcePieceBytes, EncodingOf)
        {
            ValueBytesMax = valueBytesMax,
            KeyBytesMax = CommandLimits.KeyBytesMax,
            LibraryBytesMax = CommandLimits.FunctionsBytesMax,
            SplitsStreams = true,
            LongValue = FilePieces.NewLongValue(directory),
        };
        file.Open();
        var position = log.Position with { Phase = SourcePhase.Copy, Id = id, Offset = offset, Copies = log.Position.Copies + 1 };
        log.Commit(position);
        while (MoveNext(file))
        {
            if ((Problem(file) ?? (file.IsLibrary ? null : log.ProblemOf(file.Database)) ?? TryAdd(file)) is not { } problem)
            {
                continue;
            }

            if (skipped is null)
            {
                IsStopped = true;
                log.Discard();

                // A new position in this phase drops the keys that were copied.
                log.Commit(position with { Id = StoppedId, Offset = 0 });
                throw new SourceException(
                    $"{problem}. The full sync has stopped. To leave such data out, send CONFIG SET replicaof-skip-unknown yes. "
                    + "Or remove it from the source, and send REPLICAOF NO ONE and then REPLICAOF again");
            }

            if (!file.IsFurtherPiece)
            {
                skipped.Add(problem, kind: file.UnknownType);
            }
        }

        _input.Close();
        ModuleNotes = file.ModuleNotes;
        requireRoom();
        log.Add(0, CommandArgs.Encode("FUNCTION"u8.ToArray(), "FLUSH"u8.ToArray()));
        foreach (var library in _libraries)
        {
            log.Add(0, CommandArgs.Encode("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), library));
        }

        log.Commit(position with { Phase = SourcePhase.Follow, Database = file.StreamDatabase });
    }

    private RdbEncoding? EncodingOf(byte type) => DataType.EncodingAt(type, level);

    private bool MoveNext(RdbFile file)
    {
        try
        {
            return file.MoveNext();
        }
        catch (ReplyTooLargeException)
        {
            throw new SourceException(
                $"its key '{SourceCommands.NameOf(file.Key)}' is longer than {MemoryBound.Describe(valueBytesMax)}: give that member more memory");
        }
    }

    /// <returns>Null: the key or the library in hand can be stored.</returns>
    public static string? Problem(RdbFile file) => file switch
    {
        { OversizeBytes: > 0, IsLibrary: true } => $"it has a library of {file.OversizeBytes} bytes, and here all functions have at most {file.LibraryBytesMax}",
        { OversizeBytes: > 0 } => $"it has a key of {file.OversizeBytes} bytes, and here a key has at most {file.KeyBytesMax}",
        { UnknownType: { } type } => $"its key '{SourceCommands.NameOf(file.Key)}' has a type that KvNode lacks: {type}",
        _ => null,
    };

    /// <returns>The problem, or null.</returns>
    private string? TryAdd(RdbFile file)
    {
        if (file.IsLibrary)
        {
            _libraries.Add(file.Value.ToArray());
        }
        else if (!FilePieces.TryGive(file, (piece, bytes, isFirst) => Add(file, piece, bytes, isFirst)))
        {
            return SourceCommands.ProblemOf(file.Key, file.Value, new RdbRules(level));
        }

        return null;
    }

    private void Add(RdbFile file, ValuePiece piece, ReadOnlySpan<byte> bytes, bool isFirst)
    {
        Span<byte> number = stackalloc byte[CommandNumbers.TextBytesMax];
        var hasKind = piece != ValuePiece.None;
        var hasPlace = hasKind || !isFirst;
        var words = hasPlace ? 5 : 4;
        if (hasKind)
        {
            words++;
        }

        log.Begin(file.Database, words);
        log.Word("LOAD"u8);
        log.Word(file.Key);
        log.Word(CommandNumbers.Text(file.ExpireAtMs, number));
        log.Word(bytes);
        if (hasPlace)
        {
            log.Word(isFirst ? "FIRST"u8 : "MORE"u8);
        }

        if (hasKind)
        {
            log.Word(CommandNumbers.Text((long)piece, number));
        }

        Keys += isFirst ? 1 : 0;
        if (log.Bytes >= TransferLimits.SourceEntryBytes)
        {
            log.Send();
        }
    }
}
