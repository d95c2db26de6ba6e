using System.Globalization;
using System.Text;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The frame around the file of all keys that a source sends after +FULLRESYNC.</summary>
/// <remarks><c>$LENGTH</c> and the file; or <c>$EOF:</c> and a mark, the file, and the mark again.</remarks>
internal sealed class SourceFile(PsyncConnection connection)
{
    private const string OpenLength = "$EOF:";

    private byte[] _mark = [];
    private long _began;

    /// <summary>0: the source does not say it.</summary>
    public long BytesInAll { get; private set; }

    public long Bytes => connection.Input.Taken - _began;

    /// <exception cref="IOException">The source sends no keys.</exception>
    public void Open()
    {
        var length = ReadLength();
        if (length.StartsWith(OpenLength, StringComparison.Ordinal))
        {
            _mark = Encoding.Latin1.GetBytes(length[OpenLength.Length..]);
        }
        else
        {
            BytesInAll = long.TryParse(length.TrimStart('$'), NumberStyles.None, CultureInfo.InvariantCulture, out var bytes) ? bytes
                : throw new IOException($"it sends no keys: {length}");
        }

        _began = connection.Input.Taken;
    }

    /// <summary>Takes the end of the frame, behind the last key.</summary>
    /// <exception cref="RdbFormatException">The file ends elsewhere than its frame.</exception>
    public void Close()
    {
        var mark = new byte[_mark.Length];
        connection.Input.Read(mark);
        if (_mark.Length > 0 ? !mark.AsSpan().SequenceEqual(_mark) : Bytes != BytesInAll)
        {
            throw new RdbFormatException("their file does not end where the source has announced it");
        }
    }

    private string ReadLength()
    {
        try
        {
            return connection.ReadLine();
        }
        catch (IOException e)
        {
            throw new IOException($"it has accepted the replica and sent no keys ({e.Message}); its own log says why", e);
        }
    }
}
