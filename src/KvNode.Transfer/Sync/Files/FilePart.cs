using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Files;

/// <summary>One open file of a source. Every pass reads the same bytes, even if a running Redis appends to the file or deletes it.</summary>
internal sealed class FilePart : IDisposable
{
    private const int HeadBytes = 8;

    private readonly FileStream _stream;

    private FilePart(string name, FileStream stream) => (Name, _stream, Length) = (PrintableText.Of(name), stream, stream.Length);

    /// <summary>For messages.</summary>
    public string Name { get; }

    /// <summary>A lower one hides the rest of the file.</summary>
    public long Length { get; set; }

    /// <summary>The first bytes, which tell the format.</summary>
    public byte[] Head => Read(0, HeadBytes);

    /// <summary>Opens a file. A pipe is copied to a temporary file first, because it can be read only once.</summary>
    /// <param name="directory">For that temporary file.</param>
    public static FilePart Open(string path, string directory)
    {
        // Standard input may be a socket, which no path opens.
        var isInput = path is "-" or "/dev/stdin";
        var stream = isInput ? Console.OpenStandardInput() : new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        if (stream is FileStream { CanSeek: true } file)
        {
            return new FilePart(path, file);
        }

        using (stream)
        {
            var name = isInput ? "standard input" : path;
            FileStream? copy = null;
            try
            {
                copy = Spool.CreateFile(directory);
                stream.CopyTo(copy);
                return new FilePart(name, copy);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                copy?.Dispose();
                throw new IOException($"{name} cannot be copied to a temporary file in {directory} (TMPDIR names another directory): {e.Message}", e);
            }
        }
    }

    public void Dispose() => _stream.Dispose();

    /// <summary>The bytes from an offset to the end.</summary>
    public RdbInput From(long offset) => new(target =>
    {
        var count = RandomAccess.Read(_stream.SafeFileHandle, target[..(int)Math.Min(target.Length, Length - offset)], offset);
        offset += count;
        return count > 0 || offset == Length ? count : throw new IOException($"{Name} has become shorter while it was read");
    });

    public static bool IsDumpFault(Exception e) => e is EndOfStreamException or RdbFormatException or ReplyTooLargeException;

    /// <summary>Adds the file's name to a failure that <see cref="IsDumpFault"/>.</summary>
    public Exception ExplainDump(Exception e, long offset) => e switch
    {
        EndOfStreamException => new EndOfStreamException($"{Name} is truncated: it ends within its dump", e),
        ReplyTooLargeException => new InvalidDataException($"the keys of {Name}, near offset {offset}: a value is too long", e),
        _ => new InvalidDataException($"the keys of {Name}, near offset {offset}: {e.Message}", e),
    };

    /// <summary>Reads a few bytes; fewer at the end.</summary>
    public byte[] Read(long offset, int count)
    {
        var bytes = new byte[Math.Min(count, Length - offset)];
        From(offset).Read(bytes);
        return bytes;
    }
}
