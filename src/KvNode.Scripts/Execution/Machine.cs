using System.Runtime.CompilerServices;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>The state of one running script: its stack, its results on their way, its budget. One thread at a time.</summary>
internal sealed partial class Machine(ScriptEnvironment environment) : Budget
{
    private const int StackSlots = 4096;
    private const int ResultSlots = 16;

    private static readonly LuaString CountName = LuaString.Of("n"u8);

    private ScriptEnvironment _environment = environment;
    private LuaValue[] _stack = new LuaValue[StackSlots];
    private LuaValue[] _results = new LuaValue[ResultSlots];

    // The run has written no slot from here on.
    private int _topMax;

    /// <summary>The first free slot of the stack.</summary>
    public int Top { get; private set; }

    /// <summary>Start of the frame of the script's innermost function.</summary>
    public int Frame { get; private set; }

    /// <summary>Depth of the calls in progress, in levels of the tree; see <see cref="Prototype.Levels"/>.</summary>
    public int Levels { get; private set; }

    /// <summary>The line of the call in progress, for the function that begins. 0 when it is not a line of a script.</summary>
    public int CallerLine { get; set; }

    /// <summary>The place of the script that called the running library function. Null when a library called it.</summary>
    public ICallSite? Site { get; set; }

    /// <summary>The first result of a function that ended with <see cref="Signal.Return"/>.</summary>
    public LuaValue Returned { get; set; }

    public int ResultCount { get; set; }

    /// <summary>All results of the last call, if there is more than one.</summary>
    public LuaValue[] Results => _results;

    /// <summary>Set with <see cref="Signal.TailCall"/>.</summary>
    public Closure? TailTarget { get; private set; }

    public ReadOnlySpan<LuaValue> TailArguments => _tailArguments.AsSpan(0, _tailCount);

    private LuaValue[] _tailArguments = new LuaValue[ResultSlots];
    private int _tailCount;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool HasRoomFor(Prototype prototype) =>
        Top + prototype.FrameSize <= _stack.Length && Levels + prototype.Levels <= _levelsMax;

    /// <summary>Makes a function's frame at the top of the stack.</summary>
    public Span<LuaValue> Enter(Closure closure, ReadOnlySpan<LuaValue> arguments, int callerFrame)
    {
        var prototype = closure.Prototype;
        var frame = _stack.AsSpan(Top, prototype.FrameSize);
        _topMax = Math.Max(_topMax, Top + prototype.FrameSize);
        var extra = prototype.HasVarArgs ? TakeExtraArguments(arguments, prototype.ParameterCount) : null;
        var given = Math.Min(arguments.Length, prototype.ParameterCount);
        for (var i = 0; i < given; i++)
        {
            frame[Prototype.HeaderSlots + i] = arguments[i];
        }

        for (var i = given; i < prototype.ParameterCount; i++)
        {
            frame[Prototype.HeaderSlots + i] = default;
        }

        frame[0] = LuaValue.WithBits(closure, ((long)CallerLine << 32) | (uint)callerFrame);
        if (prototype.HasVarArgs)
        {
            frame[1] = new LuaValue(extra);
            if (prototype.ArgTable is { } variable)
            {
                var table = prototype.FillsArgTable ? new LuaValue(MakeArgTable(extra!)) : default;
                LocalDeclaration.Declare(this, frame, variable.Slot, variable.IsCaptured, table);
            }
        }

        if (prototype.CapturedParameters is { } captured)
        {
            Capture(frame[Prototype.HeaderSlots..], captured);
        }

        Frame = Top;
        Top += prototype.FrameSize;
        Levels += prototype.Levels;
        return frame;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Leave(int top, int frame, int levels)
    {
        Top = top;
        Frame = frame;
        Levels = levels;
    }

    /// <summary>The results of the running function, none or several.</summary>
    public LuaValue Return(ReadOnlySpan<LuaValue> results)
    {
        if (results.Length > 1)
        {
            ReserveResults(results.Length);
            results.CopyTo(Results);
        }

        ResultCount = results.Length;
        return results.IsEmpty ? default : results[0];
    }

    /// <summary>The results of the last call as those of the running function, with another one before them.</summary>
    public LuaValue PrependResult(in LuaValue value, in LuaValue first)
    {
        var count = ResultCount;
        ReserveResults(count + 1);
        if (count > 1)
        {
            Results.AsSpan(0, count).CopyTo(Results.AsSpan(1));
        }
        else if (count == 1)
        {
            Results[1] = first;
        }

        Results[0] = value;
        ResultCount = count + 1;
        return value;
    }

    /// <summary>Room for so many results, which the caller then puts in place.</summary>
    public void ReserveResults(int count)
    {
        Spend(count >> 2);
        if (count > Results.Length)
        {
            var size = Math.Max(count, Results.Length * 2);
            Allocate((long)size * 16);
            var larger = new LuaValue[size];
            Results.CopyTo(larger, 0);
            _results = larger;
        }
    }

    /// <summary>The running function ends with a call of another one, which takes its place on the stack.</summary>
    public void PrepareTailCall(Closure target, ReadOnlySpan<LuaValue> arguments)
    {
        if (arguments.Length > _tailArguments.Length)
        {
            Allocate(arguments.Length * 16L);
            _tailArguments = new LuaValue[arguments.Length];
        }

        arguments.CopyTo(_tailArguments);
        (TailTarget, _tailCount) = (target, arguments.Length);
    }

    private void Capture(Span<LuaValue> parameters, bool[] captured)
    {
        for (var i = 0; i < captured.Length; i++)
        {
            if (captured[i])
            {
                Allocate(Cell.Bytes);
                parameters[i] = new LuaValue(new Cell(parameters[i]));
            }
        }
    }

    private LuaValue[] TakeExtraArguments(ReadOnlySpan<LuaValue> arguments, int parameters)
    {
        if (arguments.Length <= parameters)
        {
            return [];
        }

        Allocate(24 + ((arguments.Length - parameters) * 16L));
        return arguments[parameters..].ToArray();
    }

    private LuaTable MakeArgTable(LuaValue[] extra)
    {
        var table = LuaTable.WithArray(this, extra.Length);
        extra.CopyTo(table.Array);
        table.Set(this, CountName, extra.Length);
        return table;
    }
}
