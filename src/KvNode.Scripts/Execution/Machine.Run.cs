using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// The state of one run.
internal sealed partial class Machine
{
    private static readonly LuaString KeysName = LuaString.Of("KEYS"u8);
    private static readonly LuaString ArgvName = LuaString.Of("ARGV"u8);
    private static readonly LuaString GlobalsName = LuaString.Of("_G"u8);

    private LuaTable? _globals;
    private Dictionary<object, int>? _addresses;
    private bool _hasUnguardedMath;

    /// <summary>The globals that a source sees which the script itself compiles.</summary>
    public ScriptEnvironment Environment => _environment;

    public IScriptHost Host { get; private set; } = null!;

    /// <summary>Buffer for the script's commands.</summary>
    public CommandBuffer Commands { get; } = new();

    public RandomSequence Random { get; } = new();

    public JsonSettings Json { get; private set; } = new();

    /// <summary>Functions that a library has registered in this run.</summary>
    public List<RegisteredFunction> Functions { get; } = [];

    /// <summary>A library is loaded again for a call of its function. Its log lines have been written the first time.</summary>
    public bool IsReloading { get; set; }

    /// <summary>See <see cref="ScriptSettings.HasUnguardedMath"/>. A library must register the same functions each time it is loaded.</summary>
    public bool HasUnguardedMath => _hasUnguardedMath || IsReloading;

    /// <summary>A library's source runs, for the first time or again.</summary>
    public bool IsLoading { get => field || IsReloading; set; }

    /// <inheritdoc cref="ScriptSettings.FollowsRedis70"/>
    public bool FollowsRedis70 { get; private set; }

    /// <summary>The coroutine that runs; null outside of all.</summary>
    public Coroutine? Coroutine { get; set; }

    /// <summary>The coroutines that have begun. Their threads end with the run.</summary>
    public List<Coroutine> Coroutines { get; } = [];

    /// <summary>2, or 3 after <c>redis.setresp(3)</c>.</summary>
    public int Protocol { get; set; } = 2;

    /// <summary>The host is at work. An exception that comes now is the server's and no defect of this interpreter.</summary>
    public bool IsInHost { get; private set; }

    public LuaTable Keys { get; private set; } = new();

    public LuaTable Argv { get; private set; } = new();

    /// <summary><c>_G</c>: the libraries together with what each run has for itself.</summary>
    public LuaTable Globals => _globals ??= MakeGlobals();

    /// <summary>
    /// A text for an object that has no other. It looks like an address, but is the same on every node: the first object asked for
    /// has the first one.
    /// </summary>
    public string AddressOf(object value)
    {
        const long First = 0x550000000000;
        const int Distance = 32;
        _addresses ??= new Dictionary<object, int>(ReferenceEqualityComparer.Instance);
        if (!_addresses.TryGetValue(value, out var number))
        {
            Allocate(64);
            KeepForGood(64);
            number = _addresses.Count + 1;
            _addresses.Add(value, number);
        }

        return $"0x{First + ((long)number * Distance):x}";
    }

    /// <summary>Prepares the machine for a run.</summary>
    public void Begin(ScriptEnvironment environment, IScriptHost host, in ScriptSettings settings)
    {
        _environment = environment;
        Host = host;
        Protocol = 2;
        CallerLine = 0;
        IsInHost = false;
        (_hasUnguardedMath, FollowsRedis70) = (settings.HasUnguardedMath, settings.FollowsRedis70);
        HasFullPrices = settings.HasFullPrices;
        Random.Seed(settings.RandomSeed);
        Refill(settings.StepsMax, settings.BytesMax);
        BeginCounting(settings.FindsGarbage);
    }

    /// <summary>Gives the script its <c>KEYS</c> and <c>ARGV</c>.</summary>
    public void SetArguments(ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments)
    {
        Keys = MakeList(keys);
        Argv = MakeList(arguments);
    }

    /// <summary>Pays for the way to the host: a fiber has to change to another thread.</summary>
    public IScriptHost ReachHost()
    {
        Spend(Host is Fiber ? Fiber.SwitchSteps : 0);
        return Host;
    }

    /// <summary>Runs a command. The reply is valid until the next one.</summary>
    public ReadOnlySpan<byte> CallHost(ScriptCommand command)
    {
        var host = ReachHost();
        IsInHost = true;
        var reply = host.Call(command, Protocol);
        IsInHost = false;
        return reply;
    }

    /// <summary>Forgets the run, so that nothing of it stays in memory.</summary>
    public void End()
    {
        while (Coroutines.Count > 0)
        {
            Coroutines[^1].Abandon(this);
        }

        _stack.AsSpan(0, Math.Min(_topMax, _stack.Length)).Clear();
        _topMax = 0;
        EndDeepStack();
        ForgetHeld();
        Leave(0, 0, 0);
        _callBacks = 0;
        _globals = null;
        _addresses = null;
        Keys = Argv = new LuaTable();
        Json = new JsonSettings();
        Host = null!;
        Functions.Clear();
        (IsLoading, IsReloading) = (false, false);
        Commands.Trim();
        Results = Emptied(Results);
        _tailArguments = Emptied(_tailArguments);
        (Returned, TailTarget, Site) = (default, null, null);
    }

    /// <summary>Each run begins with the same room, because it pays for more.</summary>
    private static LuaValue[] Emptied(LuaValue[] values)
    {
        if (values.Length != ResultSlots)
        {
            return new LuaValue[ResultSlots];
        }

        Array.Clear(values);
        return values;
    }

    private LuaTable MakeList(ReadOnlySpan<byte[]> items)
    {
        var table = LuaTable.WithArray(this, items.Length);
        for (var i = 0; i < items.Length; i++)
        {
            Allocate(LuaString.OverheadBytes + items[i].Length);
            table.Array[i] = new LuaString(items[i]);
        }

        return table;
    }

    private LuaTable MakeGlobals()
    {
        var globals = new LuaTable { IsReadOnly = true, Metatable = _environment.Globals.Metatable };
        var position = 0;
        while (_environment.Globals.TryNext(this, ref position, out var name, out var value))
        {
            globals.Set(this, name, value);
        }

        globals.Set(this, GlobalsName, globals);
        if (_environment.HasKeys)
        {
            globals.Set(this, KeysName, Keys);
            globals.Set(this, ArgvName, Argv);
        }

        return globals;
    }
}

/// <summary>A function that a library has registered, as long as the run lasts that loaded the library.</summary>
internal sealed record RegisteredFunction(string Name, LuaFunction Callback, LuaString? Description, ScriptFlags Flags);
