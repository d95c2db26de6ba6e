using System.Buffers;
using System.IO.Pipelines;
using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The front must end its client's connection. The replies so far still leave.</summary>
/// <remarks>Later replies are lost. So code that may run while a write is in flight calls <see cref="Sessions.ClientConnection.Dismiss"/> instead.</remarks>
internal sealed class FrontClosedException(string reason) : IOException(reason);

/// <summary>The way from a front to its client. The front waits for a slow client, and so holds up only the channels of that client.</summary>
internal sealed class FrontOutput(PipeWriter writer, ClientInfo client, FrontStats stats) : IDisposable
{
    private readonly RespWriter _own = new(firstBytes: 256) { Client = client };
    private long _unflushed;

    /// <summary>The client wants no reply to the present command. It gets messages all the same.</summary>
    public bool IsMuted { get; set; }

    /// <summary>The client has the first part of a reply, so no message and no error can follow now.</summary>
    public bool IsWithinReply { get; private set; }

    /// <summary>The bytes of a flush that waits for a slow client. Any thread may read this count.</summary>
    public long UnsentBytes { get; private set; }

    public bool HasUnflushed => _unflushed > 0;

    public bool IsFull => _unflushed >= FrontLimits.WholeReplyBytesMax;

    /// <summary>An empty writer for a reply of the front's own. It is valid until the next call, and at most until its command ends.</summary>
    public RespWriter BeginOwn()
    {
        ReleaseOwn();
        _own.Protocol = client.Protocol;
        return _own;
    }

    /// <summary>Drops the last reply of the front's own. An idle client must not keep the buffer of a long one, such as a joined MGET.</summary>
    public void ReleaseOwn()
    {
        if (_own.Length > FrontLimits.KeptReplyBytesMax)
        {
            _own.Dispose();
        }

        _own.Reset();
    }

    /// <summary>An error that one cluster would not have given. It is valid as <see cref="BeginOwn"/> is.</summary>
    public ReadOnlySpan<byte> ErrorOfShards(string text)
    {
        _ = Interlocked.Increment(ref stats.Errors);
        RespError.Say(BeginOwn(), text);
        return _own.Written;
    }

    public void Reply(ReadOnlySpan<byte> bytes, bool isEnd = true)
    {
        if (!IsWithinReply && ScriptErrorMark.IsOn(bytes))
        {
            // The mark has stayed until now, so that no part of the front could take this error for a shard's.
            bytes = ScriptErrorMark.Remove(bytes);
        }

        IsWithinReply = !isEnd;
        if (!IsMuted)
        {
            Write(bytes);
        }
    }

    /// <summary>Writes bytes that answer no command, or that the client gets in every reply mode.</summary>
    public void Message(ReadOnlySpan<byte> bytes) => Write(bytes);

    /// <summary>Writes a push of RESP3 in the client's protocol.</summary>
    public void Push(ReadOnlySpan<byte> push)
    {
        Write(client.Protocol == 3 ? ">"u8 : "*"u8);
        Write(push[1..]);
    }

    /// <summary>The replies to a client that has gone are dropped, because its remaining commands must still run. The end of its input ends the front.</summary>
    /// <exception cref="FrontClosedException">The client has gone within a long reply, whose rest nobody needs.</exception>
    public async ValueTask FlushAsync()
    {
        UnsentBytes = _unflushed;
        _unflushed = 0;
        var flush = await writer.FlushAsync();
        UnsentBytes = 0;
        if (flush.IsCompleted && IsWithinReply)
        {
            throw new FrontClosedException("it has gone");
        }
    }

    public void Dispose() => _own.Dispose();

    private void Write(ReadOnlySpan<byte> bytes)
    {
        writer.Write(bytes);
        _unflushed += bytes.Length;
    }
}
