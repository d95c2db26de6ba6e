using System.Net;
using System.Net.Sockets;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Network;
using KvNode.Server.Options;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvNode.Server.Hosting;

/// <summary>Turns port 0 into a real one before the node starts, because its address enters the log. A restart takes the same port if that is free, so the members
/// find each other again.</summary>
/// <remarks>PERSISTED: the file <c>port</c> in the data directory has the port, a blank and the directory's path. So a copy of the directory gets another port.</remarks>
internal sealed class PortChoice : IDisposable
{
    // It is bound and does not listen. So the system gives the port to nobody who asks for port 0, and the node can still listen there (SO_REUSEADDR).
    private Socket? _reservation;

    private PortChoice(NodeOptions options) => Options = options;

    /// <summary>With the real port.</summary>
    public NodeOptions Options { get; private set; }

    /// <summary>For clients on this machine.</summary>
    public IPEndPoint EndPoint { get; private set; } = null!;

    private string Directory => Path.TrimEndingDirectorySeparator(Options.DataDirectory);

    private string FilePath => Path.Combine(Directory, DataFiles.Port);

    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public static async Task<PortChoice> MakeAsync(NodeOptions options)
    {
        var choice = new PortChoice(options);
        await Listener.OrSayWhereAsync(options.Listen, endPoint =>
        {
            if (endPoint.Port == 0)
            {
                choice._reservation = choice.TryReserveSaved(endPoint.Address) ?? choice.ReserveAny(endPoint);
                choice.Options = choice.WithPortOf(choice._reservation);
                if (!Platform.SharesBoundPorts)
                {
                    // Windows and macOS hand out ports in turn, so nobody else gets this one soon.
                    choice._reservation.Dispose();
                }
            }

            choice.EndPoint = new IPEndPoint(options.Listen.IsEveryAddress ? options.Listen.Loopback : endPoint.Address, choice.Options.Listen.Port);
            return Task.CompletedTask;
        });
        return choice;
    }

    /// <summary>Call it while the node holds the directory's lock.</summary>
    public void Save(ILogger log)
    {
        if (_reservation is null || ReadSaved() == EndPoint.Port)
        {
            return;
        }

        try
        {
            DurableFile.Replace(Directory, DataFiles.Port, System.Text.Encoding.UTF8.GetBytes($"{EndPoint.Port} {Directory}"));
        }
        catch (Exception e) when (e is IOException or NodeStoppedException)
        {
            // A node on a full disk still serves reads.
            Log.SettingWarning(log, $"The next start will take another port: {e.Message}");
        }
    }

    public void Dispose() => _reservation?.Dispose();

    /// <returns>0: there is none.</returns>
    private int ReadSaved()
    {
        try
        {
            var text = File.Exists(FilePath) ? File.ReadAllText(FilePath) : "";
            return text.Split(' ', 2) is [var number, var path] && path == Directory && ushort.TryParse(number, out var port) ? port : 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The node's start says what is wrong with the directory.
            return 0;
        }
    }

    private Socket? TryReserveSaved(IPAddress address)
    {
        try
        {
            return ReadSaved() is > 0 and var port ? Reserve(new IPEndPoint(address, port)) : null;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    /// <summary>An empty node at the address of another cluster's stopped member would replace that member.</summary>
    private Socket ReserveAny(IPEndPoint endPoint)
    {
        var socket = Reserve(endPoint);
        if (!FormerClusterSearch.IsExpectedLocally(ListenOf(socket).Reachable()))
        {
            return socket;
        }

        using (socket)
        {
            return ReserveAny(endPoint);
        }
    }

    private static Socket Reserve(IPEndPoint endPoint) => SocketTransportOptions.CreateDefaultBoundListenSocket(endPoint);

    private ListenAddress ListenOf(Socket socket) => Options.Listen with { Port = ((IPEndPoint)socket.LocalEndPoint!).Port };

    private NodeOptions WithPortOf(Socket socket)
    {
        var listen = ListenOf(socket);
        return Options with { Listen = listen, Advertise = Options.Advertise == Options.Listen.Reachable() ? listen.Reachable() : Options.Advertise };
    }
}
