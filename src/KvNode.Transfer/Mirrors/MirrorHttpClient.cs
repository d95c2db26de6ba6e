using System.Net;
using System.Net.Http.Headers;
using System.Security.Authentication;
using System.Text;
using KvNode.Raft.Transport;
using KvNode.Sockets;

namespace KvNode.Transfer.Mirrors;

/// <summary>The way to another site: its commands over HTTP. One message is under way at a time.</summary>
internal sealed class MirrorHttpClient : IDisposable
{
    private const int ConnectMilliseconds = 10_000;

    // However long a message is, some of it must move all the time. The other site may walk over its keys before it answers.
    private const int SilenceMilliseconds = 30_000;
    private const int PieceBytes = 64 * 1024;
    private const string Path = "RAFT/MIRROR/EXCHANGE.raw";

    private readonly MirrorAddress _address;
    private readonly TlsMaterial? _tls;
    private readonly long _answerBytesMax;
    private HttpClient _client;
    private int _generation;
    private int _target;

    /// <param name="tls">The node's certificate and the authorities that it trusts; null: the machine's authorities count.</param>
    /// <param name="valueBytesMax">The longest value that an answer may have.</param>
    public MirrorHttpClient(MirrorAddress address, TlsMaterial? tls, int valueBytesMax)
    {
        // A message has one long value, or short ones with their keys.
        (_address, _tls, _answerBytesMax) = (address, tls, valueBytesMax + (2L * TransferLimits.MirrorBytesMax));
        _client = MakeClient();
    }

    public void Dispose() => _client.Dispose();

    /// <summary>The next message goes to another node of the site.</summary>
    public void TakeNextTarget() => _target = (_target + 1) % _address.Targets.Count;

    /// <summary>Sends a message, and returns the words of the answer.</summary>
    /// <exception cref="IOException">There was no answer.</exception>
    /// <exception cref="MirrorRefusedException">The answer is an error.</exception>
    public async Task<byte[][]> SendAsync(byte[] message, CancellationToken cancellation) =>
        MirrorExchange.Read(await SendAsync(HttpMethod.Put, Path, message, cancellation)) ?? throw new MirrorRefusedException("its answer makes no sense: it is no KvNode");

    /// <summary>Runs one of the <see cref="RedisScripts"/> at a plain Redis, and returns the words of the array in its answer.</summary>
    /// <inheritdoc cref="SendAsync(byte[], CancellationToken)"/>
    public async Task<byte[][]> RunScriptAsync(string script, byte[][] arguments, CancellationToken cancellation)
    {
        byte[][] words = ["EVAL"u8.ToArray(), Encoding.ASCII.GetBytes(script), "0"u8.ToArray(), .. arguments];
        using var body = new MemoryStream();
        foreach (var word in words)
        {
            body.Write(body.Length == 0 ? [] : "/"u8);
            WriteEncoded(body, word);
        }

        body.Write(".raw"u8);
        var answer = await SendAsync(HttpMethod.Post, "", body.ToArray(), cancellation);
        var text = answer.AsSpan().IndexOf("\n"u8) + 1;
        return answer.AsSpan().StartsWith("$"u8) && text < answer.Length - 2 && MirrorExchange.Read(answer.AsSpan()[text..^2]) is { } reply
            ? reply
            : throw new MirrorRefusedException("its answer makes no sense: it is no Redis behind Webdis");
    }

    /// <summary>Everything but letters and digits is a percent sign and two digits.</summary>
    private static void WriteEncoded(MemoryStream body, byte[] word)
    {
        var digits = "0123456789ABCDEF"u8;
        foreach (var letter in word)
        {
            body.Write(char.IsAsciiLetterOrDigit((char)letter) ? [letter] : [(byte)'%', digits[letter >> 4], digits[letter & 15]]);
        }
    }

    private HttpClient MakeClient()
    {
        _generation = _tls?.Generation ?? 0;
        var handler = HttpDialer.NewHandler(TimeSpan.FromMilliseconds(ConnectMilliseconds), _tls is { } tls ? tls.OutsideOptions : null);
        handler.UseProxy = false;
        var client = new HttpClient(MutedMeters.Mute(handler)) { Timeout = Timeout.InfiniteTimeSpan };
        client.DefaultRequestHeaders.Authorization = _address.Login.Length > 0 ? AuthenticationHeaderValue.Parse(_address.Login) : null;
        return client;
    }

    private async Task<byte[]> SendAsync(HttpMethod method, string path, byte[] message, CancellationToken cancellation)
    {
        if (_tls is { } tls && tls.Generation != _generation)
        {
            _client.Dispose();
            _client = MakeClient();
        }

        using var patience = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        patience.CancelAfter(SilenceMilliseconds);
        try
        {
            using var request = new HttpRequestMessage(method, new Uri(_address.Targets[_target], path));
            request.Content = new Body(message, patience);
            using var response = await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, patience.Token);
            var answer = await ReadAsync(response.Content, patience);
            if (response.StatusCode != HttpStatusCode.OK)
            {
                throw new MirrorRefusedException($"status {(int)response.StatusCode} {response.ReasonPhrase} {Beginning(answer)}".Trim());
            }

            return answer.AsSpan().StartsWith("-"u8) ? throw new MirrorRefusedException(Beginning(answer[1..])) : answer;
        }
        catch (Exception e) when (e is HttpRequestException or AuthenticationException || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            throw new IOException(e is OperationCanceledException ? "no answer in time" : e.GetBaseException().Message, e);
        }
    }

    private async Task<byte[]> ReadAsync(HttpContent content, CancellationTokenSource patience)
    {
        await using var stream = await content.ReadAsStreamAsync(patience.Token);
        using var answer = new MemoryStream();
        var piece = new byte[PieceBytes];
        for (int count; (count = await stream.ReadAsync(piece, patience.Token)) > 0;)
        {
            if (answer.Length + count > _answerBytesMax)
            {
                throw new MirrorRefusedException("its answer is too long: it is no other site");
            }

            answer.Write(piece, 0, count);
            patience.CancelAfter(SilenceMilliseconds);
        }

        return answer.ToArray();
    }

    /// <summary>The first line, as far as a person would read it.</summary>
    private static string Beginning(byte[] answer)
    {
        var text = Encoding.ASCII.GetString(answer.AsSpan(0, Math.Min(answer.Length, TransferLimits.MirrorShownAnswerBytesMax)));
        return text.Split('\r', '\n')[0];
    }

    /// <summary>A message that goes in pieces. Each renews the patience.</summary>
    private sealed class Body(byte[] message, CancellationTokenSource patience) : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            for (var at = 0; at < message.Length; at += PieceBytes)
            {
                await stream.WriteAsync(message.AsMemory(at, Math.Min(PieceBytes, message.Length - at)), patience.Token);
                patience.CancelAfter(SilenceMilliseconds);
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = message.Length;
            return true;
        }
    }
}

/// <summary>The other site has answered, and does not want to.</summary>
internal sealed class MirrorRefusedException(string message) : Exception(message)
{
    /// <summary>A plain Redis does not know the commands of mirrors.</summary>
    public bool IsOfRedis => Message.Contains("unknown command", StringComparison.OrdinalIgnoreCase);
}
