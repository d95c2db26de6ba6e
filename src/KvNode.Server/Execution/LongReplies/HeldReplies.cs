using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The replies of one batch that are put aside until it is delivered, in the order of its runs. A piece is in memory, where it counts for its
/// client's output buffer, or in the batch's file.</summary>
/// <param name="disk">Null: all pieces stay in memory.</param>
internal sealed class HeldReplies(ReplyDisk? disk)
{
    private readonly List<Piece> _pieces = [];

    // The first piece that is not delivered.
    private int _next;

    public int Count => _pieces.Count;

    /// <summary>The file has no descriptor and no space until a reply spills.</summary>
    public ReplyFile? File { get; private set; } = disk is null ? null : new ReplyFile(disk);

    /// <summary>So many further bytes in memory would bring the client near its limit, and it can take them from a file.</summary>
    public bool BelongsInFile(ReplyReceiver sink, int bytes) => File is not null && sink.Files is { } files && files.UnsentBytes + bytes > File.FromBytes;

    /// <param name="mayUseFile">The bytes answer writes. A read can be repeated, so a client that does not take its replies is cut off as ever.</param>
    /// <returns>False when the connection is over.</returns>
    public bool Add(int run, ReplyReceiver sink, ReadOnlySpan<byte> replies, bool mayUseFile)
    {
        if (mayUseFile && !replies.IsEmpty && BelongsInFile(sink, replies.Length) && sink.Hold(0) && File!.TryWrite(0, replies))
        {
            AddSpilled(run, replies.Length);
            return true;
        }

        var isOpen = sink.Hold(replies.Length);
        if (isOpen && !replies.IsEmpty)
        {
            var bytes = BufferPool.Rent<byte>(replies.Length);
            replies.CopyTo(bytes);
            _pieces.Add(new Piece(run, bytes, default(FilePart) with { Length = replies.Length }));
        }

        return isOpen;
    }

    /// <summary>Adds the bytes that were written to the <see cref="File"/> since its last piece.</summary>
    public void AddSpilled(int run, int bytes) => _pieces.Add(new Piece(run, Bytes: null, File!.Cut(bytes)));

    /// <summary>Drops the run's bytes in the pieces from one on, except for the first so many.</summary>
    /// <returns>False: the run has none of these pieces.</returns>
    public bool TryTakeBack(int run, ReplyReceiver sink, int firstPiece, int keptBytes)
    {
        var first = _pieces.FindIndex(firstPiece, piece => piece.Run == run);
        for (var i = first; i >= 0 && i < _pieces.Count; i++, keptBytes = 0)
        {
            var piece = _pieces[i];
            sink.Drop(piece.Bytes is null ? 0 : piece.Part.Length - keptBytes);
            _pieces[i] = piece with { Part = piece.Part with { Length = keptBytes } };
        }

        return first >= 0;
    }

    /// <summary>Gives the next pieces to their client, as far as they are this run's.</summary>
    /// <param name="drops">The client gets other replies in their place.</param>
    public void Deliver(int run, ReplyReceiver sink, bool drops)
    {
        for (; _next < _pieces.Count && _pieces[_next] is var (ofRun, bytes, part) && ofRun == run; _next++)
        {
            if (bytes is null)
            {
                // Only reads are dropped, and these are in no file.
                sink.Files!.Release(part);
                continue;
            }

            if (drops)
            {
                sink.Drop(part.Length);
            }
            else
            {
                sink.Release(bytes.AsSpan(0, part.Length));
            }

            BufferPool.Return(bytes);
        }
    }

    /// <summary>All pieces are delivered.</summary>
    public void Clear()
    {
        _pieces.Clear();
        _next = 0;
        if (File is { IsUsed: true })
        {
            File.Release();
            File = new ReplyFile(disk!);
        }
    }

    /// <param name="Bytes">Null: the piece is in the file.</param>
    /// <param name="Part">A piece in memory has only its length.</param>
    private readonly record struct Piece(int Run, byte[]? Bytes, FilePart Part);
}
