using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvNode.Native;

/// <summary>Chooses between the path that is tuned for Linux and the portable one, which Windows and macOS take.</summary>
/// <remarks>The classes of this folder make that choice for their callers, and have their twins in <c>Portable</c>. Outside of this project only
/// the store asks, because the portable path has another LMDB.</remarks>
public static class Platform
{
    /// <summary>For tests: the path of an LMDB 1.0, with which Linux takes the portable path too.</summary>
    public const string TestVariable = "KVNODE_PORTABLE_LMDB";

    /// <summary>The native program is compiled with the switch off, so it has neither the tests of this flag nor the code behind them.</summary>
    [FeatureSwitchDefinition("KvNode.Portable")]
    public static bool IsPortable { get; } = !OperatingSystem.IsLinux() || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable(TestVariable));

    /// <summary>The program for Windows runs under Wine, as it does in the tests.</summary>
    public static bool IsWine { get; } = OperatingSystem.IsWindows() && NativeLibrary.TryGetExport(NativeLibrary.Load("ntdll.dll"), "wine_get_version", out _);

    /// <summary>The version of the OpenSSL that .NET uses; null where it uses the system's own TLS.</summary>
    public static long? OpenSslVersion => OperatingSystem.IsLinux() ? System.Security.Cryptography.SafeEvpPKeyHandle.OpenSslVersion : null;

    /// <summary>A Unix socket can have a name that is no file.</summary>
    public static bool HasAbstractSockets => !IsPortable;

    /// <summary>A socket can listen on a port to which another one is only bound.</summary>
    public static bool SharesBoundPorts => !IsPortable;

    /// <summary>The files under <c>/proc</c> describe this process.</summary>
    public static bool HasProcFiles => !IsPortable;
}
