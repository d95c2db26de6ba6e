using KvNode.Native;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>A C library that KvNode needs is not on this machine. The message names the package to install.</summary>
public sealed class NativeLibraryMissingException(string message) : Exception(message);

/// <summary>The C library KvNode stands on, and the check that it is there.</summary>
public static class NativeLibraries
{
    /// <summary>LMDB is 0.9.24, the version of all packages. With another one, code that cannot verify a private field leaves it alone.</summary>
    internal static bool IsTestedVersion => AskVersion() is { Major: 0, Minor: 9, Build: 24 };

    /// <summary>LMDB's version; null if it is the tested one, as on the portable path.</summary>
    public static Version? UntestedVersion => IsTestedVersion || Platform.IsPortable ? null : AskVersion();

    /// <summary>Asks LMDB for its version, so that a machine without it says so at start and not at the first
    /// use.</summary>
    /// <exception cref="NativeLibraryMissingException">LMDB is absent, or not of the 0.9 line from 0.9.24 on; on the portable path, not 1.0.4. The program
    /// exits with 69 (service unavailable).</exception>
    /// <remarks>Any thread, any number of times.</remarks>
    public static void Require() => Require(AskVersion);

    internal static void Require(Func<Version> askVersion)
    {
        Version version;
        try
        {
            version = askVersion();
        }
        catch (Exception e) when (e is DllNotFoundException or BadImageFormatException)
        {
            throw Unfit(Platform.IsPortable ? e.Message.ReplaceLineEndings(" ") : null);
        }

        if (Platform.IsPortable && version is not { Major: 1, Minor: 0, Build: 4 })
        {
            throw Unfit($"version {version} is there, and 1.0.4 is needed");
        }

        if (!Platform.IsPortable && version is not { Major: 0, Minor: 9, Build: >= 24 })
        {
            throw Unfit($"version {version} is there, 0.9.24 or a later 0.9 is needed");
        }
    }

    internal static NativeLibraryMissingException Unfit(string? detail) => Platform.IsPortable
        ? new($"the LMDB that comes with KvNode cannot be used ({detail})")
        : new($"the C library {LmdbLoader.Library} was not found{(detail is null ? "" : $" ({detail})")}: install Debian's package liblmdb0 (apt-get install liblmdb0)");

    private static Version AskVersion()
    {
        LmdbLoader.Register();
        _ = LightningDB.Native.Lmdb.mdb_version(out var major, out var minor, out var patch);
        return new Version(major, minor, patch);
    }
}
