using System.Text;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.Codis;

/// <summary>A type of value that codis-server moves in pieces. Values of all other types move whole, as payloads.</summary>
/// <param name="Step">The second word of its messages.</param>
/// <param name="RdbType">The encoding whose elements are the words of a piece.</param>
internal sealed record PieceForm(byte[] Step, byte RdbType)
{
    private static readonly PieceForm[] All =
    [
        new([.. "list"u8], 1),
        new([.. "dict"u8], 2),
        new([.. "hash"u8], 4),
        new([.. "zset"u8], 5),
    ];

    public PlainType Type { get; } = (PlainType)DataType.CodecOf([RdbType])!;

    /// <summary>Each second word is a score: 8 bytes, little-endian.</summary>
    public bool HasScores { get; } = DataType.EncodingOf(RdbType)?.Form == RdbForm.BinaryScores;

    public static PieceForm? Of(DataType type) => Array.Find(All, form => form.Type == type);

    public static PieceForm? Of(ReadOnlySpan<byte> step)
    {
        foreach (var form in All)
        {
            if (Ascii.EqualsIgnoreCase(step, form.Step))
            {
                return form;
            }
        }

        return null;
    }

    /// <summary>Type and encoding as codis-server numbers them; the name of a type that has no number.</summary>
    public static string CodeOf(DataType type) => Encoding.ASCII.GetString(type.Name) switch
    {
        "string" => "0/0",
        "list" => "1/9",
        "set" => "2/2",
        "zset" => "3/7",
        "hash" => "4/2",
        "stream" => "6/10",
        var name => name,
    };
}
