using System.Reflection;
using System.Runtime.InteropServices;
using System.Runtime.Loader;

namespace KvNode.Embedded;

/// <summary>Loads the program and its packages from this assembly's resources, apart from the host's assemblies. Only the framework is shared.</summary>
/// <remarks>Stored bytes depend on the versions of LZ4 and the stemmers, which a host's references would otherwise change.
/// LightningDB binds one LMDB for each copy of its assembly, and its own has another file format.</remarks>
internal sealed class ProgramContext() : AssemblyLoadContext("KvNode")
{
    private static readonly Assembly Package = typeof(ProgramContext).Assembly;

    private static readonly Lazy<Type> Entry = new(static () =>
        new ProgramContext().LoadFromAssemblyName(new AssemblyName("kvnode")).GetType("KvNode.Server.Tools.LibraryEntry", throwOnError: true)!);

    private readonly Dictionary<string, Assembly> _loaded = new(StringComparer.Ordinal);

    /// <summary>A method of the program's <c>LibraryEntry</c>.</summary>
    public static T Method<T>(string name)
        where T : Delegate => Entry.Value.GetMethod(name)!.CreateDelegate<T>();

    protected override Assembly? Load(AssemblyName assemblyName)
    {
        var name = assemblyName.Name!;
        using var image = Package.GetManifestResourceStream(name);
        if (image is null)
        {
            return null;
        }

        lock (_loaded)
        {
            if (!_loaded.TryGetValue(name, out var assembly))
            {
                assembly = LoadFromStream(image);
                _loaded.Add(name, assembly);
            }

            return assembly;
        }
    }

    /// <summary>The package's LMDB has a name that no other package uses; .NET adds the system's prefix and ending. On Linux a build from the sources
    /// lacks it, and gets the system's.</summary>
    protected override nint LoadUnmanagedDll(string unmanagedDllName) =>
        unmanagedDllName == "liblmdb.so.0" && NativeLibrary.TryLoad("kvnode-lmdb", Package, searchPath: null, out var library) ? library : 0;
}
