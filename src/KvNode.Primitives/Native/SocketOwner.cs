using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Native;

/// <summary>Tells whose program is at the other end of a connection within this machine, as Linux knows it.</summary>
public static class SocketOwner
{
    private const int UserAt = 7;
    private const int FileAt = 9;
    private const string Nobody = "0";
    private const string Root = "0";

    // Each row has the near end and the far end of a socket, its state, and so on.
    private static readonly (string File, bool IsLong)[] Tables = [("/proc/net/tcp", false), ("/proc/net/tcp6", true)];

    /// <summary>False on the portable path, where <see cref="IsOwn"/> always says no.</summary>
    public static bool CanTell => !Platform.IsPortable;

    /// <summary>Whether this process's own user, or root, has the other end. Reads files, so it may take some milliseconds.</summary>
    /// <param name="near">This end.</param>
    /// <param name="far">The other one.</param>
    /// <returns>False also for a socket that its program has closed: nobody can tell whose it was. True on a Linux that has no such
    /// tables.</returns>
    public static bool IsOwn(IPEndPoint near, IPEndPoint far)
    {
        if (!CanTell)
        {
            return false;
        }

        if (!File.Exists(Tables[0].File))
        {
            return true;
        }

        var user = Libc.UserId.ToString(CultureInfo.InvariantCulture);
        return FindOtherEnd(near, far) is { } row && row[FileAt] != Nobody && (row[UserAt] == user || row[UserAt] == Root);
    }

    /// <summary>Whether the program at the other end has closed its socket. False if this system cannot tell.</summary>
    public static bool HasClosed(IPEndPoint near, IPEndPoint far) =>
        CanTell && File.Exists(Tables[0].File) && (FindOtherEnd(near, far) is not { } row || row[FileAt] == Nobody);

    private static string[]? FindOtherEnd(IPEndPoint near, IPEndPoint far)
    {
        foreach (var (file, isLong) in Tables)
        {
            if (File.Exists(file) && TextOf(far, isLong) is { } first && TextOf(near, isLong) is { } second && Find(file, $" {first} {second} ") is { } row)
            {
                return row;
            }
        }

        return null;
    }

    private static string[]? Find(string file, string ends)
    {
        foreach (var row in File.ReadLines(file))
        {
            if (row.Contains(ends, StringComparison.Ordinal))
            {
                return row.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            }
        }

        return null;
    }

    /// <summary>Writes an end as the kernel does: each four bytes of the address are a number of this machine.</summary>
    private static string? TextOf(IPEndPoint end, bool isLong)
    {
        var isMapped = end.Address.IsIPv4MappedToIPv6;
        if (!isLong && !isMapped && end.AddressFamily != AddressFamily.InterNetwork)
        {
            return null;
        }

        var text = new StringBuilder();
        foreach (var four in MemoryMarshal.Cast<byte, uint>((isLong ? end.Address.MapToIPv6() : end.Address.MapToIPv4()).GetAddressBytes().AsSpan()))
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"{four:X8}");
        }

        return text.Append(CultureInfo.InvariantCulture, $":{end.Port:X4}").ToString();
    }
}
