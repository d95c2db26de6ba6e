using System.Globalization;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The connection to a source. From PSYNC on, all that the source sends goes to a spool at once, whoever reads it.</summary>
/// <remarks>One thread reads. Any thread sends and disposes.</remarks>
internal sealed class PsyncConnection : IDisposable
{
    private const int LineBytesMax = 1024;
    private const string ValkeyVersion = "9.0.0";
    // The beginnings of the errors of a source that will accept a replica later. Each service has its own words for a refusal that stays.
    private static readonly string[] PassingStates =
    [
        "-LOADING", "-NOMASTERLINK", "-MASTERDOWN", "-BUSY", "-TRYAGAIN", "-CLUSTERDOWN", "-ERR BGSAVE failed", "-ERR Unable to perform background save",
        "-ERR Can't SYNC while", "-ERR max number of clients",
    ];

    private readonly ServerAddress _address;
    private readonly RespClient _source;
    private readonly Spool _spool;
    private readonly ManualResetEventSlim _news = new();
    private volatile bool _hasEnded;
    private long _received;

    /// <param name="directory">For what does not fit into memory.</param>
    /// <exception cref="IOException">There is no such source.</exception>
    public PsyncConnection(ServerAddress address, string directory)
    {
        _address = address;
        _source = RespClient.Connect(address, TransferLimits.SourceSilenceMilliseconds, LineBytesMax);
        _spool = new Spool(directory);
        Input = new RdbInput(_spool.Read);
    }

    public RdbInput Input { get; }

    /// <summary>The source has accepted the login, and has not answered PSYNC yet.</summary>
    public bool IsInHandshake { get; private set; }

    /// <summary>All that has come is taken.</summary>
    public bool IsIdle => Waiting == 0;

    /// <summary>Bytes that have come and are not taken.</summary>
    public long Waiting => Input.Buffered.Length + _spool.Waiting;

    /// <summary>All bytes that have come. Any thread.</summary>
    public long Received => Volatile.Read(ref _received);

    /// <summary>Counts them for INFO; null: nobody does.</summary>
    public ServerStats? Stats { get; init; }

    /// <summary>The source has not hung up: it has said nothing for too long.</summary>
    public static bool IsSilence(IOException failure) => failure is SilenceException || failure.GetBaseException() is SilenceException;

    public void Dispose()
    {
        _source.Close();
        lock (_source)
        {
            _source.Dispose();
        }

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

    /// <summary>Logs in, and says that this is a replica.</summary>
    /// <param name="port">The source shows it as the replica's; 0: there is none.</param>
    /// <param name="host">The same; null: the source shows the address from which the connection comes.</param>
    /// <param name="capability">One more for REPLCONF. A source ignores one that it does not know.</param>
    /// <exception cref="IOException">The source does not let it in.</exception>
    public void Greet(int port, string? host = null, string? capability = null)
    {
        try
        {
            lock (_source)
            {
                if (_source.LogIn(_address) is { } refusal)
                {
                    throw new IOException($"it refuses the login: {refusal}");
                }

                IsInHandshake = true;

                // An old source does not know all of these, and need not.
                _ = port > 0 ? _source.Ask("REPLCONF", "listening-port", port.ToString(CultureInfo.InvariantCulture)) : null;
                _ = host is null ? null : _source.Ask("REPLCONF", "ip-address", host);
                _ = _source.Ask(["REPLCONF", "capa", "eof", "capa", "psync2", .. capability is null ? [] : (string[])["capa", capability]]);

                // Valkey would assume an old replica, and hang up at the first field that expires. Redis answers an error.
                _ = _source.Ask("REPLCONF", "version", ValkeyVersion);
            }
        }
        catch (IOException e) when (RespClient.IsTimeout(e))
        {
            throw new SilenceException(e);
        }
    }

    /// <summary>Asks for all that the source has written since an offset, or for all of its keys.</summary>
    /// <param name="id">The name of the source's history; null: there is no offset.</param>
    /// <returns>Whether all keys come first, and the offset at which the stream goes on.</returns>
    /// <exception cref="IOException">The source accepts no replica now.</exception>
    /// <exception cref="PsyncForbiddenException">It will accept none later either.</exception>
    public (bool IsFullSync, string Id, long Offset) Follow(string? id, long offset)
    {
        NodeWork.NewThread("kv-source-in", Receive).Start();
        Send("PSYNC", id ?? "?", id is null ? "-1" : (offset + 1).ToString(CultureInfo.InvariantCulture));
        var answer = ReadLine();
        IsInHandshake = false;
        return answer.Split(' ') switch
        {
            ["+CONTINUE", var newId, ..] => (false, newId, offset),
            ["+CONTINUE"] => (false, id!, offset),
            ["+FULLRESYNC", var newId, var text] when long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var start) => (true, newId, start),
            _ when Array.Exists(PassingStates, state => answer.StartsWith(state, StringComparison.Ordinal)) => throw new IOException($"it does not accept a replica now: {answer}"),
            _ => throw new PsyncForbiddenException($"it forbids PSYNC: {answer.TrimStart('-').Split(", with args")[0]}"),
        };
    }

    /// <summary>Says up to which offset all is stored.</summary>
    public void Acknowledge(long offset) => Send("REPLCONF", "ACK", offset.ToString(CultureInfo.InvariantCulture));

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

    private void Send(params string[] words)
    {
        lock (_source)
        {
            _source.Send(words);
            _source.Flush();
        }
    }

    private void Receive()
    {
        try
        {
            while (true)
            {
                var bytes = _source.Receive();
                if (Stats is { } stats)
                {
                    _ = Interlocked.Add(ref stats.ReplicationInputBytes, bytes.Length);
                }

                _ = Interlocked.Add(ref _received, bytes.Length);
                _spool.Write(bytes);
                _news.Set();
            }
        }
        catch (Exception e)
        {
            // The thread that reads learns it.
            _spool.End(RespClient.IsTimeout(e) ? new SilenceException(cause: null) : e);
            _hasEnded = true;
            _news.Set();
        }
    }

    private sealed class SilenceException(Exception? cause) : IOException("it has been silent for too long", cause);
}

/// <summary>The source has no PSYNC, or none for this user. Managed services are so.</summary>
internal sealed class PsyncForbiddenException(string message) : IOException(message);
