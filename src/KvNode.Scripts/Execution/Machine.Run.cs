using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// The state of one run.
internal sealed partial class Machine
{
    private static readonly LuaString KeysName = LuaString.Of("KEYS"u8);
    private static readonly LuaString ArgvName = LuaString.Of("ARGV"u8);
    private static readonly LuaString GlobalsName = LuaString.Of("_G"u8);

    // KEYS and ARGV while a library's source runs. No script reaches it, but a count of the memory does.
    private static readonly LuaTable NoArguments = new() { IsReadOnly = true };

    private readonly ArgumentList _keyList = new();
    private readonly ArgumentList _argumentList = new();
    private LuaTable? _keys;
    private LuaTable? _argv;
    private JsonSettings? _json;
    private LuaTable? _globals;
    private Dictionary<object, int>? _addresses;
    private bool _hasUnguardedMath;

    /// <summary>The globals that a source sees which the script itself compiles.</summary>
    public ScriptEnvironment Environment => _environment;

    public IScriptHost Host { get; private set; } = null!;

    /// <summary>Buffer for the script's commands.</summary>
    public CommandBuffer Commands { get; } = new();

    /// <summary>The first buffer of the script's reply.</summary>
    public byte[] ReplyStart { get; } = new byte[64];

    public RandomSequence Random { get; } = new();

    public JsonSettings Json => _json ??= new JsonSettings();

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

    public LuaTable Keys => _keys ?? NoArguments;

    public LuaTable Argv => _argv ?? NoArguments;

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
        _keys = _keyList.Fill(this, keys);
        _argv = _argumentList.Fill(this, arguments);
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
        _keyList.Forget();
        _argumentList.Forget();
        (_keys, _argv, _json) = (null, null, null);
        Host = null!;
        Functions.Clear();
        (IsLoading, IsReloading) = (false, false);
        Commands.Trim();
        Empty(ref _results);
        if (TailTarget is not null)
        {
            Empty(ref _tailArguments);
        }

        (Returned, TailTarget, Site) = (default, null, null);
    }

    /// <summary>Each run begins with the same room, because it pays for more.</summary>
    private static void Empty(ref LuaValue[] values)
    {
        if (values.Length == ResultSlots)
        {
            values.AsSpan().Clear();
        }
        else
        {
            values = new LuaValue[ResultSlots];
        }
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
