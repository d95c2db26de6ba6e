using System.Runtime.InteropServices;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Gives LightningDB the LMDB 0.9 of the .NET tool, or else the system's. The native program has LMDB inside, and loads none.</summary>
/// <remarks>By itself LightningDB loads <c>liblmdb.so</c>. In its own package that is LMDB 1.0, which has another file format.</remarks>
internal static class LmdbLoader
{
    public const string Library = "liblmdb.so.0";

    private const string Mappings = "/proc/self/maps";

    private static readonly Lazy<nint> s_library = new(Load);
    private static readonly Lazy<bool> s_isRegistered = new(TryRegister);

    /// <summary>Must precede the first use of LightningDB. Any thread, any number of times.</summary>
    /// <exception cref="NotSupportedException">A host application chooses LightningDB's library itself.</exception>
    public static void Register()
    {
        if (!s_isRegistered.Value)
        {
            throw TakenByHost();
        }
    }

    private static bool TryRegister()
    {
        try
        {
            // A missing library is an exception. After a null handle the runtime would look for LightningDB's own.
            NativeLibrary.SetDllImportResolver(typeof(LightningEnvironment).Assembly, static (_, _, _) => s_library.Value);
            return true;
        }
        catch (InvalidOperationException)
        {
            return false;
        }
    }

    private static nint Load()
    {
        // The runtime binds each function at its first call, so some would be of one library and some of the other.
        if (File.Exists(Mappings) && File.ReadAllText(Mappings).Contains("/liblmdb.so\n", StringComparison.Ordinal))
        {
            throw TakenByHost();
        }

        var packaged = Path.Combine(AppContext.BaseDirectory, "lmdb", RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant(), Library);
        return NativeLibrary.TryLoad(packaged, out var library)
            ? library
            : NativeLibrary.Load(Library, typeof(LmdbLoader).Assembly, DllImportSearchPath.SafeDirectories);
    }

    private static NotSupportedException TakenByHost() =>
        new($"this process has given LightningDB another LMDB, and KvNode needs {Library}: call NativeLibraries.Require() before any other use of LightningDB");
}
