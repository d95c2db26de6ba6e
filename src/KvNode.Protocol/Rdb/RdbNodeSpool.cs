using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Keeps the entries of one long stream in a temporary file. They stand before its groups in a dump, but another server needs the groups first.</summary>
/// <param name="wholeBytesMax">A stream whose nodes are shorter stays in memory.</param>
internal sealed class RdbNodeSpool(Func<Stream> createFile, int wholeBytesMax) : IDisposable
{
    private readonly RespWriter _piece = new();
    private Stream? _file;

    public int WholeBytesMax => wholeBytesMax;

    public bool HasNodes => _file is not null;

    public void Add(byte type, long count, ReadOnlySpan<byte> nodes)
    {
        _file ??= createFile();
        _piece.Reset();
        _piece.Raw([type]);
        RdbWriter.WriteLength(_piece, count);
        _file.Write(BitConverter.GetBytes(_piece.Length + nodes.Length));
        _file.Write(_piece.Written);
        _file.Write(nodes);
    }

    /// <summary>Each is a piece of the kind <see cref="ValuePiece.Nodes"/>.</summary>
    public IEnumerable<byte[]> ReadPieces()
    {
        var length = new byte[sizeof(int)];
        _file!.Position = 0;
        while (_file.Position < _file.Length)
        {
            _file.ReadExactly(length);
            var piece = new byte[BitConverter.ToInt32(length)];
            _file.ReadExactly(piece);
            yield return piece;
        }
    }

    public void Clear()
    {
        _file?.Dispose();
        _file = null;
    }

    public void Dispose()
    {
        Clear();
        _piece.Dispose();
    }
}
