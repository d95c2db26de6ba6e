using System.Text;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Protocol.Client;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode cli</c>: sends one command, and prints the reply as redis-cli does into a pipe.</summary>
internal static class CliTool
{
    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">There is no connection, or no reply in time.</exception>
    public static async Task<int> RunAsync(Invocation.Cli cli, Stream output, Stream errors)
    {
        var reply = await AskAsync(cli);
        if (reply is not null)
        {
            await using var lines = new BufferedStream(reply.IsError ? errors : output);
            Print(reply, lines);
        }

        return reply is { IsError: true } ? ExitCodes.ErrorReply : ExitCodes.Ok;
    }

    /// <inheritdoc cref="Ask"/>
    /// <exception cref="IOException">There is no connection, or no reply in time.</exception>
    public static async Task<ServerReply?> AskAsync(Invocation.Cli cli)
    {
        try
        {
            return await Task.Run(() => Ask(cli.Server, BytesOf(cli.Command))).WaitAsync(cli.Wait == TimeSpan.Zero ? Timeout.InfiniteTimeSpan : cli.Wait);
        }
        catch (TimeoutException e)
        {
            throw new IOException($"{cli.Server}: no reply within {cli.Wait.TotalSeconds} s. The command may still run; --wait SECONDS allows more time", e);
        }
        catch (IOException e)
        {
            throw new IOException($"{cli.Server}: {e.Message}", e);
        }
    }

    /// <returns>Null: the server has obeyed SHUTDOWN, which has no reply.</returns>
    private static ServerReply? Ask(ServerAddress server, byte[][] command)
    {
        using var client = RespClient.Connect(server, Timeout.Infinite);
        var reply = AskOn(client, server, command);
        using var local = reply is { IsError: true } && reply.Text.AsSpan().StartsWith("DENIED "u8) ? RespClient.ConnectIfDenied(server, $"{reply}", Timeout.Infinite) : null;
        return local is null ? reply : AskOn(local, server, command);
    }

    private static ServerReply? AskOn(RespClient client, ServerAddress server, byte[][] command)
    {
        if (!Ascii.EqualsIgnoreCase(command[0], "SHUTDOWN"u8))
        {
            return client.LogInAndAsk(server, command);
        }

        // A server that refuses the connection closes it too.
        if (client.LogInAndAsk(server, [[.. "PING"u8]]) is { IsError: true, IsForbidden: false } refusal && !refusal.Text.AsSpan().StartsWith("LOADING"u8))
        {
            return refusal;
        }

        try
        {
            client.Send(command);
            return client.Read();
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>.NET replaces the bytes of an argument that are no UTF-8. The kernel still has them, and the command ends the line.</summary>
    private static byte[][] BytesOf(string[] command) => Platform.HasProcFiles && command.Any(static word => word.Contains('\uFFFD'))
        ? [.. File.ReadAllText("/proc/self/cmdline", Encoding.Latin1).Split('\0')[^(command.Length + 1)..^1].Select(Encoding.Latin1.GetBytes)]
        : Array.ConvertAll(command, Encoding.UTF8.GetBytes);

    /// <summary>Nil and an empty array are an empty line.</summary>
    private static void Print(ServerReply reply, Stream lines)
    {
        if (reply.Items is [])
        {
            lines.Write(reply.Text);
            lines.WriteByte((byte)'\n');
        }

        foreach (var item in reply.Items)
        {
            Print(item, lines);
        }
    }
}
