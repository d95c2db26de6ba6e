using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>A C library that KvNode needs is not on this machine. The message names the package to install.</summary>
public sealed class NativeLibraryMissingException(string library, string package, string? detail)
    : Exception($"the C library {library} was not found{(detail is null ? "" : $" ({detail})")}: install Debian's package " +
        $"{package} (apt-get install {package})");

/// <summary>The C library KvNode stands on, and the check that it is there.</summary>
public static class NativeLibraries
{
    /// <summary>LMDB is 0.9.24, the version of all packages. With another one, code that cannot verify a private field leaves it alone.</summary>
    internal static bool IsTestedVersion => AskVersion() is { Major: 0, Minor: 9, Build: 24 };

    /// <summary>LMDB's version; null if it is the tested one.</summary>
    public static Version? UntestedVersion => IsTestedVersion ? null : AskVersion();

    /// <summary>Asks LMDB for its version, so that a machine without it says so at start and not at the first
    /// use.</summary>
    /// <exception cref="NativeLibraryMissingException">LMDB is absent, or not of the 0.9 line from 0.9.24 on. The program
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
        catch (DllNotFoundException)
        {
            throw Unfit(detail: null);
        }

        if (version is not { Major: 0, Minor: 9, Build: >= 24 })
        {
            throw Unfit($"version {version} is there, 0.9.24 or a later 0.9 is needed");
        }
    }

    internal static NativeLibraryMissingException Unfit(string? detail) => new(LmdbLoader.Library, "liblmdb0", detail);

    private static Version AskVersion()
    {
        LmdbLoader.Register();
        _ = LightningDB.Native.Lmdb.mdb_version(out var major, out var minor, out var patch);
        return new Version(major, minor, patch);
    }
}
