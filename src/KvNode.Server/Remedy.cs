using System.ComponentModel;
using KvNode.Native;
using KvNode.Storage.Lmdb;

namespace KvNode.Server;

/// <summary>Tells the operator what to do about a file that the system has refused.</summary>
internal static class Remedy
{
    /// <param name="message">The text for the operator. Its last quotation is the path, which .NET's exceptions have nowhere else.</param>
    /// <param name="failure">It, or one of its inner exceptions, has the system's error code.</param>
    /// <returns>Empty, or the sentences that follow the message.</returns>
    public static string For(string message, Exception failure)
    {
        var error = ErrorOf(failure);

        // systemd sets this variable.
        if (Environment.GetEnvironmentVariable("INVOCATION_ID") is not null && error == Linux.EROFS)
        {
            return ". The service may write only where its unit allows it: add the directory to ReadWritePaths= with 'systemctl edit kvnode'";
        }

        if (error != Linux.EACCES || message.Split('\'') is not [.., { Length: > 0 } path, _] || NearestOwner(path) is not var (owned, owner))
        {
            return "";
        }

        var user = Libc.UserId;
        var facts = $"{(message.EndsWith('.') ? "" : ".")} This process runs as user {user}, and '{owned}' belongs to user {owner}. ";
        if (owner == user)
        {
            return facts + "Check its mode, and with SELinux its label";
        }

        return facts + $"Give the node's files to its user (chown -R {user} PATH, on the host for a container's volume), or run it as their owner";
    }

    /// <summary>The errno of the innermost cause. .NET says "access is denied" for EPERM too.</summary>
    private static int ErrorOf(Exception failure) => failure switch
    {
        UnauthorizedAccessException { InnerException: IOException { HResult: Linux.EPERM } } => Linux.EACCES,
        { InnerException: { } cause } => ErrorOf(cause),
        LmdbException lmdb => lmdb.Code,
        IOException io => SystemError.Of(io),
        Win32Exception system => SystemError.OfCode(system.NativeErrorCode),
        _ => 0,
    };

    /// <summary>A directory decides about a file that is missing or hidden in it.</summary>
    private static (string Path, uint Owner)? NearestOwner(string path)
    {
        for (var at = Path.GetFullPath(path); at is not null; at = Path.GetDirectoryName(at))
        {
            if (FileStatus.Of(at) is { } status)
            {
                return (at, status.User);
            }
        }

        return null;
    }
}
