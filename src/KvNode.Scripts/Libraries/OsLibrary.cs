using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>os</c></summary>
internal static class OsLibrary
{
    private const double StepsPerSecond = 100_000_000;

    public static LuaTable Table { get; } = LibraryTable.Make(("clock", LibraryTable.Function(Clock)));

    /// <summary>The time follows from the run's steps, so it is the same on all nodes. A library must register the same functions at each load,
    /// so no time passes there.</summary>
    private static LuaValue Clock(in Arguments arguments) => arguments.Machine.IsLoading ? 0 : arguments.Machine.StepsUsed / StepsPerSecond;
}
