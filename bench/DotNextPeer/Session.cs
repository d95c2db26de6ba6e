using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using DotNext.Net.Cluster.Consensus.Raft;
using KvNode.Protocol.Resp;

namespace KvNode.Bench.DotNextPeer;

/// <summary>One client's connection. A command that fails ends it, so that no load counts an error as work done.</summary>
internal sealed class Session(Socket socket, RaftCluster cluster, Member[] members, KeyValueState state)
{
    private readonly CommandReader _reader = new(new RespLimits());
    private readonly ArrayBufferWriter<byte> _replies = new();

    // SETs that arrive together become one entry of the log.
    private readonly ArrayBufferWriter<byte> _entry = new();
    private int _writes;

    // True while the state has everything that was acknowledged before the commands at hand arrived.
    private bool _isFresh;

    public async Task RunAsync()
    {
        try
        {
            using (socket)
            using (_reader)
            {
                socket.NoDelay = true;
                await ServeAsync();
            }
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException or OperationCanceledException)
        {
            await Console.Error.WriteLineAsync($"a connection ends: {e.Message}");
        }
    }

    private async Task ServeAsync()
    {
        var input = new byte[64 * 1024];
        int count;
        while ((count = await socket.ReceiveAsync(input)) > 0)
        {
            _isFresh = false;
            await AnswerAsync(input.AsMemory(0, count));
            await CommitAsync();
            await socket.SendAsync(_replies.WrittenMemory);
            _replies.ResetWrittenCount();
        }
    }

    private async Task AnswerAsync(ReadOnlyMemory<byte> input)
    {
        while (_reader.TryRead(input.Span, out var taken, out var args) == ReadStatus.Command)
        {
            input = input[taken..];
            if (Is(args, "SET"u8, 3))
            {
                _entry.Write(args.Raw);
                _writes++;
                continue;
            }

            var name = Is(args, "GET"u8, 2) ? KeyValueState.NameOf(args[1]) : null;
            var other = Is(args, "PING"u8, 1) ? "+PONG\r\n"
                : Is(args, "ECHO"u8, 2) ? Bulk(Encoding.Latin1.GetString(args[1]))
                : Is(args, "RAFTLEADER"u8, 1) ? Bulk(LeaderAddress())
                : "-ERR unknown command\r\n";
            await CommitAsync();
            if (name is null)
            {
                _replies.Write(Encoding.Latin1.GetBytes(other));
            }
            else
            {
                await ReadAsync(name);
            }
        }
    }

    /// <summary>Replies OK to the SETs at hand once DotNext says that they are committed.</summary>
    private async Task CommitAsync()
    {
        if (_writes == 0)
        {
            return;
        }

        var entry = new BinaryLogEntry { Content = _entry.WrittenMemory, Term = cluster.Term };
        await cluster.ReplicateAsync(entry, CancellationToken.None);
        for (; _writes > 0; _writes--)
        {
            _replies.Write("+OK\r\n"u8);
        }

        _entry.ResetWrittenCount();
        _isFresh = false;
    }

    /// <summary>A linearizable GET.</summary>
    private async Task ReadAsync(string name)
    {
        if (!_isFresh)
        {
            // A barrier asked for during an election may never end.
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
            await cluster.ApplyReadBarrierAsync(ReadBarrierType.Strong, limit.Token);
            _isFresh = true;
        }

        if (state.Find(name) is { } value)
        {
            _replies.Write(Encoding.ASCII.GetBytes($"${value.Length}\r\n"));
            _replies.Write(value);
            _replies.Write("\r\n"u8);
        }
        else
        {
            _replies.Write("$-1\r\n"u8);
        }
    }

    /// <summary>Where the leader serves clients; empty while there is none.</summary>
    private string LeaderAddress()
    {
        var leader = (cluster.Leader?.EndPoint as IPEndPoint)?.Port;
        return string.Concat(members.Where(member => member.RaftPort == leader)
            .Select(static member => string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{member.Port}")));
    }

    private static string Bulk(string text) => $"${text.Length}\r\n{text}\r\n";

    private static bool Is(CommandArgs args, ReadOnlySpan<byte> name, int count) =>
        args.Count == count && Ascii.EqualsIgnoreCase(args[0], name);
}
