using System.Runtime.InteropServices;

namespace KvNode.Search.Expressions;

internal delegate Value Function(ReadOnlySpan<Value> arguments);

internal enum Opcode
{
    Push,
    Call,
    Jump,
    PopAndJumpIfFalse,
    JumpIfTrueOrPop,
    JumpIfFalseOrPop,
}

/// <summary>An expression in postfix order, which runs without recursion. One thread at a time.</summary>
internal sealed class StackMachine<TRow>(IBudget budget)
{
    private const int BytesPerStep = 64;

    // A function may need its arguments' memory so many times.
    private const int Copies = 4;

    private readonly List<Instruction> _code = [];
    private readonly List<Value> _stack = [];
    private long _stackBytes;

    public int Length => _code.Count;

    public void AddValue(Func<TRow, Value> read) => _code.Add(new Instruction(Opcode.Push, Read: read));

    public void AddCall(Function function, int arguments) => _code.Add(new Instruction(Opcode.Call, Function: function, Arguments: arguments));

    /// <returns>Its position, for <see cref="SetTarget"/>.</returns>
    public int AddJump(Opcode opcode)
    {
        _code.Add(new Instruction(opcode));
        return _code.Count - 1;
    }

    /// <summary>Lets a jump lead to the instruction that is added next.</summary>
    public void SetTarget(int jump) => _code[jump] = _code[jump] with { Target = _code.Count };

    public Value Run(TRow row)
    {
        // The last run may have ended with an error.
        _stack.Clear();
        _stackBytes = 0;
        for (var next = 0; next < _code.Count;)
        {
            var instruction = _code[next++];
            if (instruction.Opcode == Opcode.Push)
            {
                Push(instruction.Read!(row));
            }
            else if (instruction.Opcode == Opcode.Call)
            {
                Call(instruction.Function!, instruction.Arguments);
            }
            else if (TakeJump(instruction.Opcode))
            {
                next = instruction.Target;
            }
        }

        return Pop();
    }

    private void Call(Function function, int count)
    {
        var arguments = CollectionsMarshal.AsSpan(_stack)[^count..];
        budget.Fit(Copies * _stackBytes);
        var result = function(arguments);
        for (var i = 0; i < count; i++)
        {
            _ = Pop();
        }

        Push(result);
    }

    private bool TakeJump(Opcode opcode)
    {
        if (opcode == Opcode.Jump)
        {
            return true;
        }

        var jumps = Functions.IsTrue(_stack[^1]) == (opcode == Opcode.JumpIfTrueOrPop);
        if (!jumps || opcode == Opcode.PopAndJumpIfFalse)
        {
            _ = Pop();
        }

        return jumps;
    }

    private void Push(Value value)
    {
        var bytes = value.Bytes;
        _stackBytes += bytes;
        budget.Spend(bytes / BytesPerStep);
        budget.Fit(_stackBytes);
        _stack.Add(value);
    }

    private Value Pop()
    {
        var value = _stack[^1];
        _stack.RemoveAt(_stack.Count - 1);
        _stackBytes -= value.Bytes;
        return value;
    }

    private readonly record struct Instruction(Opcode Opcode, Func<TRow, Value>? Read = null, Function? Function = null, int Arguments = 0, int Target = 0);
}
