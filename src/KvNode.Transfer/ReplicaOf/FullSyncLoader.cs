using System.Buffers.Text;
using KvNode.Commands;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>All keys of a source, on their way into the log. They replace the cluster's own when all are there.</summary>
/// <param name="skipped">Null: what cannot be stored ends the full sync.</param>
/// <param name="level">The cluster's level.</param>
/// <param name="valueBytesMax">A longer string or stream ends the full sync, and is never skipped.</param>
internal sealed class FullSyncLoader(PsyncConnection connection, SourceLog log, SkippedData? skipped, int level, int valueBytesMax) : ISourceCopy
{
    private readonly SourceFile _input = new(connection);
    private readonly List<byte[]> _libraries = [];

    public long Keys { get; private set; }

    /// <inheritdoc cref="RdbFile.ModuleNotes"/>
    public IReadOnlyList<string> ModuleNotes { get; private set; } = [];

    public long BytesInAll => _input.BytesInAll;

    public long Bytes => _input.Bytes;

    /// <summary>Stores what the source sends after +FULLRESYNC.</summary>
    /// <param name="id">The name of its history.</param>
    /// <param name="offset">The offset in its stream.</param>
    /// <exception cref="RdbFormatException">The source sent what cannot be stored.</exception>
    public void Run(string id, long offset)
    {
        _input.Open();
        using var file = new RdbFile(connection.Input, TransferLimits.SourcePieceBytes, EncodingOf) { ValueBytesMax = valueBytesMax };
        file.Open();
        var position = log.Position with { Phase = SourcePhase.Copy, Id = id, Offset = offset, Copies = log.Position.Copies + 1 };
        log.Commit(position);
        while (MoveNext(file))
        {
            if ((Problem(file) ?? (file.IsLibrary ? null : log.ProblemOf(file.Database))) is not { } problem)
            {
                Add(file);
            }
            else if (skipped is null)
            {
                throw new SourceException(problem);
            }
            else if (!file.IsFurtherPiece)
            {
                skipped.Add(problem, kind: file.UnknownType);
            }

            if (log.Bytes >= TransferLimits.SourceEntryBytes)
            {
                log.Send();
            }
        }

        _input.Close();
        ModuleNotes = file.ModuleNotes;
        log.Send();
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
    public static string? Problem(RdbFile file) =>
        file.IsLibrary ? null
        : file.UnknownType is { } type ? $"its key '{SourceCommands.NameOf(file.Key)}' has a type that KvNode lacks: {type}"
        : file.Key.Length > CommandLimits.KeyBytesMax ? $"it has a key of {file.Key.Length} bytes, and here a key has at most {CommandLimits.KeyBytesMax}"
        : null;

    /// <summary>The nodes of level 1 read no newer stream than that of Redis 7.2, and store none newer than that of 7.0.</summary>
    private static byte[] Downgrade(RdbFile file)
    {
        var value = RdbStreamDowngrade.Of(file.Value, out var isLossy);
        return !isLossy ? value : throw new SourceException($"its stream '{SourceCommands.NameOf(file.Key)}' uses XNACK or IDMP, which need cluster level 2");
    }

    private void Add(RdbFile file)
    {
        if (file.IsLibrary)
        {
            _libraries.Add(file.Value.ToArray());
            return;
        }

        var value = level < ClusterLevel.Second && RdbStreamDowngrade.IsNeeded(file.Value) ? Downgrade(file) : file.Value;
        Span<byte> time = stackalloc byte[20];
        _ = Utf8Formatter.TryFormat(file.ExpireAtMs, time, out var timeBytes);
        log.Begin(file.Database, words: file.IsFurtherPiece ? 5 : 4);
        log.Word("LOAD"u8);
        log.Word(file.Key);
        log.Word(time[..timeBytes]);
        log.Word(value);
        if (file.IsFurtherPiece)
        {
            log.Word("MORE"u8);
        }
        else
        {
            Keys++;
        }
    }
}
