using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Gives the value in a file's hand to <see cref="SourceCommands.TryLoad"/> in pieces, between which a batch or a log entry may end.</summary>
internal static class FilePieces
{
    /// <param name="isFirst">The piece replaces the key.</param>
    public delegate void Taker(ValuePiece piece, ReadOnlySpan<byte> bytes, bool isFirst);

    /// <summary>For the <see cref="RdbFile.LongValue"/> of a file that is imported.</summary>
    public static RdbLongValue NewLongValue(string directory) => new(() => Spool.CreateFile(directory), TransferLimits.SourceWholeValueBytesMax);

    /// <returns>False: the value is long and wrong, and nothing was given.</returns>
    public static bool TryGive(RdbFile file, Taker take)
    {
        if (file.Value.Length > TransferLimits.SourcePieceBytes && DataType.CodecOf(file.Value) is { Splits: true } codec)
        {
            return codec.TrySplit(file.Value, (piece, bytes) => take(piece, bytes, isFirst: piece == ValuePiece.ModuleFront));
        }

        take(file.Piece, file.Value, isFirst: !file.IsFurtherPiece);
        return true;
    }
}
