using System.Collections.Concurrent;
using System.Collections.Specialized;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Web;

namespace KvNode.Testing;

/// <param name="Path">Decoded, without the query.</param>
public sealed record MockRequest(string Method, string Path, NameValueCollection Query, NameValueCollection Headers, byte[] Body);

public sealed record MockAnswer(int Status, byte[] Body, params string[] Headers)
{
    /// <summary>The connection is closed after so many bytes of the body.</summary>
    public int CutAfter { get; init; } = int.MaxValue;

    public static MockAnswer Xml(string text, int status = 200) => new(status, Encoding.UTF8.GetBytes(text), "Content-Type: application/xml");
}

/// <summary>HTTP/1.1 on loopback, with a thread for each connection. A body leaves after its headers, and in two pieces.</summary>
public sealed class MockHttpServer : IDisposable
{
    private readonly TcpListener _listener;
    private readonly ConcurrentDictionary<Socket, bool> _sockets = new();
    private readonly Func<MockRequest, MockAnswer> _answer;
    private readonly SslStreamCertificateContext? _certificate;

    /// <param name="certificate">For HTTPS. It is sent without those of its authorities.</param>
    public MockHttpServer(Func<MockRequest, MockAnswer> answer, X509Certificate2? certificate = null, IPAddress? address = null)
    {
        _listener = new TcpListener(address ?? IPAddress.Loopback, 0);
        _answer = answer;
        _certificate = certificate is null ? null : SslStreamCertificateContext.Create(certificate, additionalCertificates: null, offline: true);
        _listener.Start();
        Endpoint = $"{(certificate is null ? "http" : "https")}://{_listener.LocalEndpoint}";
        new Thread(Accept) { IsBackground = true }.Start();
    }

    public string Endpoint { get; }

    /// <summary>Runs before each of the two pieces of a body. It may block.</summary>
    public Action<MockRequest> BeforePiece { get; set; } = static _ => { };

    public void Dispose()
    {
        _listener.Dispose();
        foreach (var socket in _sockets.Keys)
        {
            socket.Dispose();
        }
    }

    private void Accept()
    {
        try
        {
            while (true)
            {
                var socket = _listener.AcceptSocket();
                _sockets[socket] = true;
                new Thread(() => Serve(socket)) { IsBackground = true }.Start();
            }
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException)
        {
            // The server is disposed.
        }
    }

    private void Serve(Socket socket)
    {
        try
        {
            socket.NoDelay = true;
            using Stream stream = _certificate is null ? new NetworkStream(socket) : new SslStream(new NetworkStream(socket));
            (stream as SslStream)?.AuthenticateAsServer(new SslServerAuthenticationOptions { ServerCertificateContext = _certificate });
            using var input = new BufferedStream(stream);
            for (var isOpen = true; isOpen;)
            {
                var request = Receive(input, stream);
                isOpen = Send(stream, request, _answer(request));
            }
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException or AuthenticationException)
        {
            // The client has gone, or the server is disposed.
        }
        finally
        {
            _ = _sockets.TryRemove(socket, out _);
            socket.Dispose();
        }
    }

    private static MockRequest Receive(Stream input, Stream output)
    {
        var first = ReadLine(input).Split(' ');
        var headers = new NameValueCollection(StringComparer.OrdinalIgnoreCase);
        while (ReadLine(input).Split(':', 2) is [var name, var value])
        {
            headers[name] = value.Trim();
        }

        if (headers["Expect"] == "100-continue")
        {
            output.Write("HTTP/1.1 100 Continue\r\n\r\n"u8);
        }

        var body = new byte[int.Parse(headers["Content-Length"] ?? "0")];
        input.ReadExactly(body);
        var target = first[1].Split('?', 2);
        return new MockRequest(first[0], Uri.UnescapeDataString(target[0]), HttpUtility.ParseQueryString(target.ElementAtOrDefault(1) ?? ""), headers, body);
    }

    private static string ReadLine(Stream input)
    {
        var line = new StringBuilder();
        for (int next; (next = input.ReadByte()) != '\n';)
        {
            _ = line.Append(next < 0 ? throw new EndOfStreamException() : (char)next);
        }

        return line.ToString().TrimEnd('\r');
    }

    /// <returns>False: the answer was cut.</returns>
    private bool Send(Stream output, MockRequest request, MockAnswer answer)
    {
        string[] head = [$"HTTP/1.1 {answer.Status} {(HttpStatusCode)answer.Status}", $"Content-Length: {answer.Body.Length}", .. answer.Headers, "", ""];
        output.Write(Encoding.ASCII.GetBytes(string.Join("\r\n", head)));
        var bytes = Math.Min(answer.Body.Length, answer.CutAfter);
        if (bytes > 0)
        {
            BeforePiece(request);
            output.Write(answer.Body, 0, bytes / 2);
            BeforePiece(request);
            output.Write(answer.Body, bytes / 2, bytes - (bytes / 2));
        }

        return bytes == answer.Body.Length;
    }
}
