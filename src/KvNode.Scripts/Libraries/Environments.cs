using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary>The globals of each kind of source, for one version of Redis.</summary>
internal sealed class Environments
{
    private Environments(Version version, bool hasJsonArrayMarks)
    {
        var isRedis70 = version == RedisVersion.OfFirstLevel;
        var loading = RedisLibrary.MakeTableOfLoading(version, FunctionRegistration.Register, StrictMetatable);
        var json = JsonLibrary.Make(hasJsonArrayMarks);
        Scripts = Make(MakeGlobals(RedisLibrary.MakeTableOfScripts(version), json, isRedis70), null, hasKeys: true);
        Functions = Make(
            MakeGlobals(RedisLibrary.MakeTableOfFunctions(version), json, isRedis70), LibraryTable.Make(StrictMetatable, NamesOf(loading, isRedis70)), hasKeys: false);
    }

    /// <summary>Reading a global that does not exist is an error. The metatable of all global tables says so.</summary>
    public static LuaTable StrictMetatable { get; } = LibraryTable.Make(("__index", LibraryTable.Function(static (in arguments) =>
    {
        _ = arguments.Machine.TryGetText(arguments[2], out var name);
        throw arguments.Machine.Error(UnknownGlobal.Problem(arguments.Machine.TextOf(name)));
    })));

    public static Environments Current { get; } = new(RedisVersion.Current, hasJsonArrayMarks: true);

    /// <summary>See <see cref="ScriptSettings.ReportsRedis8"/>.</summary>
    public static Environments Redis8 { get; } = new(RedisVersion.Redis8, hasJsonArrayMarks: true);

    /// <summary>See <see cref="ScriptSettings.LacksJsonArrayMarks"/>.</summary>
    public static Environments Redis74 { get; } = new(RedisVersion.Current, hasJsonArrayMarks: false);

    /// <summary>See <see cref="ScriptSettings.FollowsRedis70"/>.</summary>
    public static Environments Redis70 { get; } = new(RedisVersion.OfFirstLevel, hasJsonArrayMarks: false);

    /// <summary>For <c>EVAL</c>.</summary>
    public ScriptEnvironment Scripts { get; }

    /// <summary>For functions of a library.</summary>
    public ScriptEnvironment Functions { get; }

    public static Environments Of(in ScriptSettings settings) => settings switch
    {
        { FollowsRedis70: true } => Redis70,
        { LacksJsonArrayMarks: true } => Redis74,
        { ReportsRedis8: true } => Redis8,
        _ => Current,
    };

    /// <summary>Valkey calls the table <c>server</c>.</summary>
    private static (string, LuaValue)[] NamesOf(LuaTable redis, bool isRedis70) => isRedis70 ? [("redis", redis)] : [("redis", redis), ("server", redis)];

    private static ScriptEnvironment Make(LuaTable globals, LuaTable? mainGlobals, bool hasKeys) => new()
    {
        Globals = globals,
        MainGlobals = mainGlobals ?? globals,
        HasKeys = hasKeys,
        StringMetatable = StringLibrary.Metatable,
    };

    private static LuaTable MakeGlobals(LuaTable redis, LuaTable json, bool isRedis70) => LibraryTable.Make(StrictMetatable,
    [
        .. BaseLibrary.Members,
        ("_G", true),
        ("bit", BitLibrary.Table),
        ("cjson", json),
        ("cmsgpack", MessagePackLibrary.Table),
        ("coroutine", CoroutineLibrary.Table),
        ("math", MathLibrary.Table),
        .. isRedis70 ? [] : new (string, LuaValue)[] { ("os", OsLibrary.Table) },
        .. NamesOf(redis, isRedis70),
        ("string", StringLibrary.Table),
        ("struct", StructLibrary.Table),
        ("table", TableLibrary.Table),
    ]);
}
