using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Sends the body of an answer.</summary>
internal static class HttpBody
{
    /// <summary>A longer body is sent in pieces.</summary>
    private const int PieceBytes = 64 * 1024;

    /// <summary>Sends a short body.</summary>
    public static Task WriteAsync(HttpResponse response, string type, byte[] body)
    {
        response.ContentType = type;
        response.ContentLength = body.Length;
        return response.Body.WriteAsync(body).AsTask();
    }

    /// <summary>Sends all of it, and disposes the writer. The headers are set, but for the length.</summary>
    public static ValueTask WriteAsync(HttpResponse response, RespWriter body)
    {
        response.ContentLength = body.Length;
        if (body.Length > PieceBytes)
        {
            return WriteLongAsync(response, body);
        }

        // The server sends it together with the headers.
        Write(response, body.Written);
        body.Dispose();
        return default;
    }

    /// <summary>Adds bytes that the next flush sends.</summary>
    public static void Write(HttpResponse response, ReadOnlySpan<byte> piece)
    {
        piece.CopyTo(response.BodyWriter.GetSpan(piece.Length));
        response.BodyWriter.Advance(piece.Length);
    }

    private static async ValueTask WriteLongAsync(HttpResponse response, RespWriter body)
    {
        using var end = body;
        for (var at = 0; at < body.Length; at += PieceBytes)
        {
            Write(response, body.Written[at..Math.Min(body.Length, at + PieceBytes)]);
            if ((await response.BodyWriter.FlushAsync()).IsCompleted)
            {
                return;
            }
        }
    }
}
