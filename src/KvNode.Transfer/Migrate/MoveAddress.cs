using System.Net;
using System.Net.Sockets;
using System.Text;

namespace KvNode.Transfer.Migrate;

/// <summary>Finds the address of a server to which keys are to move.</summary>
internal static class MoveAddress
{
    /// <summary>A host as a client has typed it. Errors repeat it, so it has no control characters.</summary>
    public static string NameOf(byte[] word) => string.Concat(Encoding.Latin1.GetString(word).Select(static letter => char.IsControl(letter) ? '?' : letter));

    /// <summary>Resolves the name.</summary>
    /// <returns>The addresses, or the system's reason why there are none.</returns>
    public static async ValueTask<(IPAddress[] Addresses, string? Problem)> FindAsync(string host, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host, out var address))
        {
            return ([address], null);
        }

        try
        {
            var found = await Dns.GetHostAddressesAsync(host, cancellation);
            return found.Length > 0 ? (found, null) : ([], "Name or service not known");
        }
        catch (SocketException e)
        {
            return ([], e.SocketErrorCode == SocketError.HostNotFound ? "Name or service not known" : e.Message);
        }
        catch (ArgumentException)
        {
            return ([], "Name or service not known");
        }
    }

    /// <summary>The password of the other server; empty: it needs none.</summary>
    public static byte[] PasswordFor(INodeControl node)
    {
        using var view = node.OpenView();
        return Encoding.Latin1.GetBytes(ClusterSettings.In(view).ForeignPassword);
    }

    /// <summary>Keys cannot move to the cluster in which they are.</summary>
    public static bool IsOwn(INodeControl node, ClientInfo client, MoveTarget target, IPAddress[] addresses)
    {
        var byNumber = Array.ConvertAll(addresses, address => new IPEndPoint(address, target.Port).ToString());
        return node.Status.Members.Any(member => member.Address == target.Name || byNumber.Contains(member.Address))
            || byNumber.Contains(client.LocalAddress);
    }
}
