using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Gives the error codes of Windows and macOS the numbers of <see cref="Linux"/>, so that callers know one set.</summary>
public static class SystemError
{
    // .NET wraps a code of Windows in an HRESULT that begins so.
    private const uint WindowsResult = 0x8007;

    /// <summary>The disk or the user's quota has no room.</summary>
    public static bool IsDiskFull(IOException failure) => Of(failure) is ENOSPC or EDQUOT;

    /// <summary>The device has failed, as at a bad sector.</summary>
    public static bool IsDeviceError(IOException failure) => Of(failure) == EIO;

    public static int Of(IOException failure) => OfCode(failure.HResult);

    /// <param name="code">An errno, a code of Windows, or an HRESULT. One without a counterpart stays as it is.</param>
    public static int OfCode(int code)
    {
        if (OperatingSystem.IsWindows())
        {
            return OfWindows(code);
        }

        return OperatingSystem.IsMacOS() ? OfMacOS(code) : code;
    }

    /// <summary>LMDB mixes these codes with errno values. Only 5 is ambiguous, and Windows means "access denied" by it.</summary>
    internal static int OfWindows(int code) => ((uint)code >> 16 == WindowsResult ? code & ushort.MaxValue : code) switch
    {
        2 or 3 => ENOENT, // FILE_NOT_FOUND, PATH_NOT_FOUND
        5 => EACCES, // ACCESS_DENIED
        8 or 14 or 1450 or 1455 => ENOMEM, // NOT_ENOUGH_MEMORY, OUTOFMEMORY, NO_SYSTEM_RESOURCES, COMMITMENT_LIMIT
        19 => EROFS, // WRITE_PROTECT
        23 or 29 or 30 or 1117 => EIO, // CRC, WRITE_FAULT, READ_FAULT, IO_DEVICE
        32 or 33 => EAGAIN, // SHARING_VIOLATION, LOCK_VIOLATION
        39 or 112 => ENOSPC, // HANDLE_DISK_FULL, DISK_FULL
        1295 => EDQUOT, // DISK_QUOTA_EXCEEDED
        _ => code,
    };

    /// <summary>The numbers below 35 that we use are those of Linux.</summary>
    internal static int OfMacOS(int code) => code switch
    {
        35 => EAGAIN,
        69 => EDQUOT,
        70 => ESTALE,
        _ => code,
    };
}
