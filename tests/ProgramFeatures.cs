using System.Runtime.CompilerServices;
using KvNode.Server.Hosting;

namespace KvNode;

/// <summary>A project that runs the server's code in its own process compiles this file, and so has the program's commands.</summary>
internal static class ProgramFeatures
{
    [ModuleInitializer]
    public static void Install() => Features.Install();
}
