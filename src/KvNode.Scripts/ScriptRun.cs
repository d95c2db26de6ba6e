using System.Text;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Libraries;
using KvNode.Scripts.Values;

namespace KvNode.Scripts;

/// <summary>One run: takes a machine, catches every end of a script, and writes its reply.</summary>
internal readonly ref struct ScriptRun
{
    private const string InternalError = "ERR the script met an internal error";

    /// <summary>The machine of the last run on this thread, for the next one.</summary>
    [ThreadStatic]
    private static Machine? _spare;

    private readonly ScriptEnvironment _environment;
    private readonly int _protocol;
    private readonly string _name;
    private readonly string? _stepsOrigin;
    private readonly string? _bytesOrigin;

    /// <param name="environment">The globals.</param>
    /// <param name="host">The server.</param>
    /// <param name="settings">Limits of the run.</param>
    /// <param name="name">The script's name in the replies of its errors.</param>
    public ScriptRun(ScriptEnvironment environment, IScriptHost host, in ScriptSettings settings, string name)
    {
        Machine = _spare ?? new Machine(environment);
        _spare = null;
        _environment = environment;
        _protocol = settings.Protocol;
        _name = name;
        (_stepsOrigin, _bytesOrigin) = (settings.StepsOrigin, settings.BytesOrigin);
        Machine.Begin(environment, host, settings);
    }

    public Machine Machine { get; }

    public void Dispose()
    {
        Machine.End();
        _spare = Machine;
    }

    /// <summary>Runs a script from its beginning.</summary>
    public ScriptOutcome Execute(Closure main, ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments)
    {
        try
        {
            Machine.SetArguments(keys, arguments);
            return Reply(main.Call(Machine, []));
        }
        catch (Exception e) when (IsOurs(e))
        {
            return Explain(e);
        }
    }

    /// <summary>Loads a library and then runs one of its functions. Its keys and arguments are that function's.</summary>
    public ScriptOutcome Execute(Closure library, string function, ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments)
    {
        try
        {
            Machine.IsReloading = true;
            _ = library.Call(Machine, []);
            Machine.IsReloading = false;
            Machine.SetArguments(keys, arguments);
            var callback = Machine.Functions.Single(registered => registered.Name == function).Callback;
            return Reply(callback.Call(Machine, [Machine.Keys, Machine.Argv]));
        }
        catch (Exception e) when (IsOurs(e))
        {
            return Explain(e);
        }
    }

    /// <summary>Runs a library's source, so that <see cref="Machine.Functions"/> are known. Returns what went wrong, or null.</summary>
    /// <param name="library">The compiled source.</param>
    /// <param name="abort">A <see cref="BudgetException"/>, or the exception if the interpreter is wrong.</param>
    public string? Load(Closure library, out Exception? abort)
    {
        abort = null;
        Machine.IsLoading = true;
        try
        {
            _ = library.Call(Machine, []);
            return null;
        }
        catch (LuaException e)
        {
            return Encoding.Latin1.GetString(TextOf(e));
        }
        catch (BudgetException e)
        {
            abort = e;
            return "ERR " + TextOf(e);
        }
        catch (Exception e) when (IsOurs(e))
        {
            abort = e;
            return InternalError;
        }
    }

    /// <summary>An exception of the server is not ours to catch, and no node may go on after it has run out of memory.</summary>
    private bool IsOurs(Exception e) => !Machine.IsInHost && e is not (OutOfMemoryException or ReadInterruptedException);

    private ScriptOutcome Reply(in LuaValue result)
    {
        var writer = new ReplyWriter(Machine, _protocol);
        writer.Write(Machine.ResultCount == 0 ? default : result);
        return Outcome(ScriptEnd.Returned, writer);
    }

    private ScriptOutcome Explain(Exception e)
    {
        var (end, text) = e switch
        {
            LuaException error => (ScriptEnd.Failed, Describe(error)),
            BudgetException budget => (ScriptEnd.OutOfBudget, Encoding.Latin1.GetBytes($"ERR {TextOf(budget)} script: {_name}")),
            _ => (ScriptEnd.Defect, Encoding.Latin1.GetBytes(InternalError)),
        };

        // The script's own budget may be used up.
        var writer = new ReplyWriter(new Machine(_environment), _protocol);
        writer.WriteError(text);
        return Outcome(end, writer) with { Defect = end == ScriptEnd.Defect ? e : null };
    }

    private ScriptOutcome Outcome(ScriptEnd end, in ReplyWriter writer) =>
        new(end, writer.ToArray(), Machine.StepsUsed, Machine.BytesUsed);

    private byte[] Describe(LuaException error)
    {
        var position = error.Position ?? SourcePosition.Native;
        return [.. TextOf(error), .. Encoding.Latin1.GetBytes($" script: {_name}, on {position.Chunk}:{position.Line}.")];
    }

    private string TextOf(BudgetException e)
    {
        var origin = e.IsMemory ? _bytesOrigin : _stepsOrigin;
        return origin is null ? e.Message : $"script used more than {origin}";
    }

    /// <summary>The text of an error as the client sees it. Redis puts the usual code before errors that are no tables.</summary>
    private static byte[] TextOf(LuaException error)
    {
        if (error.Value.Reference is LuaTable table)
        {
            var budget = new Budget();
            return table[ErrorTable.Error] switch
            {
                { Reference: LuaString text } => text.Bytes,
                { IsNumber: true } number => budget.NewString(number.Number).Bytes,
                _ => "ERR unknown error"u8.ToArray(),
            };
        }

        return [.. "ERR "u8, .. error.TextOfValue.Bytes];
    }
}
