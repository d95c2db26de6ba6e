using System.Runtime.InteropServices;
using KvNode.Native;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Gives LightningDB the LMDB 0.9 of the .NET tool, or else the system's. The native program has LMDB inside, and loads none.</summary>
/// <remarks>By itself LightningDB loads <c>liblmdb.so</c>. In its own package that is LMDB 1.0, which has another file format and serves only the portable path.
/// KvNode.Embedded has a private copy of LightningDB, and its load context answers the request for the system's library.</remarks>
internal static class LmdbLoader
{
    public const string Library = "liblmdb.so.0";

    // Fedora and Arch have these names instead. The last one may be any version, so NativeLibraries.Require still asks for that.
    private static readonly string[] OtherNames = ["liblmdb.so.0.0.0", "liblmdb.so"];

    private static readonly Lazy<nint> s_library = new(Load);

    // A missing library is an exception. After a null handle the runtime would look for LightningDB's own.
    static LmdbLoader() => NativeLibrary.SetDllImportResolver(typeof(LightningEnvironment).Assembly, static (_, _, _) => s_library.Value);

    private static string Folder => Path.Combine(AppContext.BaseDirectory, "lmdb");

    private static string Architecture => RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant();

    /// <summary>Must precede the first use of LightningDB. Any thread, any number of times.</summary>
    public static void Register()
    {
        // The static constructor has run.
    }

    /// <summary>The build has copied the files of Windows and macOS out of LightningDB's package (KvNode.Server.csproj).</summary>
    private static nint LoadPortable()
    {
        if (Environment.GetEnvironmentVariable(Platform.TestVariable) is { Length: > 0 } ofTest)
        {
            return NativeLibrary.Load(ofTest);
        }

        var copied = OperatingSystem.IsWindows() ? Path.Combine(Folder, $"win-{Architecture}", "lmdb.dll") : Path.Combine(Folder, $"osx-{Architecture}", "lmdb.dylib");
        return File.Exists(copied) ? NativeLibrary.Load(copied) : NativeLibrary.Load(Library, typeof(LmdbLoader).Assembly, DllImportSearchPath.SafeDirectories);
    }

    private static nint Load()
    {
        if (Platform.IsPortable)
        {
            return LoadPortable();
        }

        if (NativeLibrary.TryLoad(Path.Combine(Folder, Architecture, Library), out var library))
        {
            return library;
        }

        try
        {
            return NativeLibrary.Load(Library, typeof(LmdbLoader).Assembly, DllImportSearchPath.SafeDirectories);
        }
        catch (DllNotFoundException)
        {
            // This overload asks only the dynamic linker, which does not look into the folders of NuGet packages.
            foreach (var name in OtherNames)
            {
                if (NativeLibrary.TryLoad(name, out library))
                {
                    return library;
                }
            }

            throw;
        }
    }
}
