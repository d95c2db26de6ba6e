using System.Globalization;
using System.Net.Sockets;
using System.Text;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The connection to a source. All that the source sends goes to a spool at once, whoever reads it.</summary>
/// <remarks>One thread reads. Any thread sends and disposes.</remarks>
internal sealed class PsyncConnection : IDisposable
{
    private const int LineBytesMax = 1024;

    private readonly Stream _source;
    private readonly Spool _spool;
    private readonly ManualResetEventSlim _news = new();
    private volatile bool _hasEnded;
    private long _received;

    /// <param name="directory">For what does not fit into memory.</param>
    /// <exception cref="IOException">There is no such source.</exception>
    public PsyncConnection(ServerAddress address, string directory)
    {
        _source = ServerStream.Open(address, Limits.SourceSilenceMilliseconds);
        _spool = new Spool(directory);
        Input = new RdbInput(_spool.Read);
        new Thread(Receive) { IsBackground = true, Name = "kv-source-in" }.Start();
    }

    public RdbInput Input { get; }

    /// <summary>All that has come is taken.</summary>
    public bool IsIdle => Waiting == 0;

    /// <summary>Bytes that have come and are not taken.</summary>
    public long Waiting => Input.Buffered.Length + _spool.Waiting;

    /// <summary>All bytes that have come. Any thread.</summary>
    public long Received => Volatile.Read(ref _received);

    public void Dispose()
    {
        _source.Dispose();
        _spool.Dispose();
    }

    /// <summary>Waits until reading would not wait.</summary>
    /// <returns>False: the source was silent for so long.</returns>
    public bool WaitForInput(TimeSpan time)
    {
        while (IsIdle && !_hasEnded)
        {
            if (!_news.Wait(time))
            {
                return false;
            }

            _news.Reset();
        }

        return true;
    }

    public void Send(params string[] words) => Send(CommandArgs.Encode(Array.ConvertAll(words, Encoding.Latin1.GetBytes)));

    public void Send(ReadOnlySpan<byte> bytes)
    {
        lock (_source)
        {
            _source.Write(bytes);
        }
    }

    /// <summary>Logs in, and says that this is a replica.</summary>
    /// <param name="port">The source shows it as the replica's; 0: there is none.</param>
    /// <exception cref="IOException">The source does not let it in.</exception>
    public void Greet(string user, string password, int port)
    {
        if (password.Length > 0)
        {
            Require(user.Length > 0 ? Ask("AUTH", user, password) : Ask("AUTH", password));
        }

        Require(Ask("PING"));

        // An old source does not know all of these, and need not.
        if (port > 0)
        {
            _ = Ask("REPLCONF", "listening-port", port.ToString(CultureInfo.InvariantCulture));
        }

        _ = Ask("REPLCONF", "capa", "eof", "capa", "psync2");
    }

    /// <summary>Asks for all that the source has written since a place, or for all of its keys.</summary>
    /// <param name="id">The name of the source's history; null: there is no place.</param>
    /// <returns>Whether all keys come first, and the place at which the stream goes on.</returns>
    /// <exception cref="IOException">The source accepts no replica now.</exception>
    public (bool IsCopy, string Id, long Offset) Follow(string? id, long offset)
    {
        var answer = Ask("PSYNC", id ?? "?", id is null ? "-1" : (offset + 1).ToString(CultureInfo.InvariantCulture));
        return answer.Split(' ') switch
        {
            ["+CONTINUE", var newId, ..] => (false, newId, offset),
            ["+CONTINUE"] => (false, id!, offset),
            ["+FULLRESYNC", var newId, var text] when long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var start) => (true, newId, start),
            _ => throw new IOException($"it does not accept a replica now: {answer}"),
        };
    }

    /// <summary>Says up to which place all is stored.</summary>
    public void Acknowledge(long offset) => Send("REPLCONF", "ACK", offset.ToString(CultureInfo.InvariantCulture));

    /// <summary>Sends a command and returns its reply, which is one line.</summary>
    public string Ask(params string[] words)
    {
        Send(words);
        return ReadLine();
    }

    /// <summary>Reads a line, and passes over the line feeds before it: a source sends them while it prepares.</summary>
    public string ReadLine()
    {
        var line = new StringBuilder();
        while (true)
        {
            switch (Input.ReadByte())
            {
                case (byte)'\n' when line.Length == 0:
                    break;
                case (byte)'\n':
                    return line.ToString().TrimEnd('\r');
                case var letter when line.Length < LineBytesMax:
                    _ = line.Append((char)letter);
                    break;
                default:
                    throw new IOException("its answer is no line");
            }
        }
    }

    private static void Require(string answer)
    {
        if (answer.StartsWith('-'))
        {
            throw new IOException($"it does not let the cluster in: {answer[1..]}");
        }
    }

    private void Receive()
    {
        var buffer = new byte[64 * 1024];
        try
        {
            while (true)
            {
                var count = _source.Read(buffer);
                if (count == 0)
                {
                    throw new IOException("it has closed the connection");
                }

                _ = Interlocked.Add(ref _received, count);
                _spool.Write(buffer.AsSpan(0, count));
                _news.Set();
            }
        }
        catch (Exception e)
        {
            // The thread that reads learns it.
            _spool.End(e.InnerException is SocketException { SocketErrorCode: SocketError.TimedOut or SocketError.WouldBlock } ? new IOException("it has been silent for too long") : e);
            _hasEnded = true;
            _news.Set();
        }
    }
}
