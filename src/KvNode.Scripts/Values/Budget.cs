using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvNode.Scripts.Values;

/// <summary>The remaining limits of a run. Every node counts the same, so a script ends at the same place
/// everywhere.</summary>
/// <remarks>Bytes count when they are allocated. The runtime's collector has no say, because it runs at other moments on each node.</remarks>
internal class Budget
{
    private long _steps = long.MaxValue;
    private long _bytes = long.MaxValue;
    private long _stepsGiven = long.MaxValue;
    private long _bytesGiven = long.MaxValue;

    public long StepsUsed => _stepsGiven - _steps;

    public long BytesUsed => _bytesGiven - _bytes;

    /// <inheritdoc cref="ScriptSettings.FindsGarbage"/>
    public bool FindsGarbage { get; protected set; }

    /// <inheritdoc cref="ScriptSettings.HasFullPrices"/>
    public bool HasFullPrices { get; protected set; }

    protected long BytesLeft => _bytes;

    /// <exception cref="BudgetException">The run has no steps left.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Spend(long steps)
    {
        if ((_steps -= steps) < 0)
        {
            ThrowOutOfSteps();
        }
    }

    /// <summary>Pays for work that is free up to cluster level 2.</summary>
    public void SpendInFull(long steps) => Spend(HasFullPrices ? steps : 0);

    /// <summary>Call it before the allocation.</summary>
    /// <exception cref="BudgetException">The run has no memory left.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Allocate(long bytes)
    {
        if ((_bytes -= bytes) < 0)
        {
            ThrowOutOfMemory();
        }
    }

    /// <summary>Nothing refers to these allocated bytes any more.</summary>
    public void Free(long bytes) => _bytes += FindsGarbage ? bytes : 0;

    /// <summary>Pays for bytes that the processor goes through many at a time: a search, a comparison, a copy.</summary>
    public void SpendOnScan(long bytes) => Spend(bytes >> 4);

    /// <summary>Pays for bytes that code looks at one by one.</summary>
    public void SpendOnBytes(long bytes) => Spend(bytes >> 2);

    /// <summary>The text of a string for a name or a message. Each byte becomes one char.</summary>
    public string TextOf(LuaString text)
    {
        Allocate((2L * text.Length) + LuaString.OverheadBytes);
        SpendOnBytes(text.Length);
        return text.ToString();
    }

    /// <summary>A string made by the script. Copying its bytes costs steps as well.</summary>
    public LuaString NewString(ReadOnlySpan<byte> bytes)
    {
        AllocateString(bytes.Length);
        return LuaString.Of(bytes);
    }

    /// <inheritdoc cref="NewString(ReadOnlySpan{byte})"/>
    public LuaString NewString(string text)
    {
        AllocateString(text.Length);
        return LuaString.Of(text);
    }

    /// <summary>A number as Lua shows it.</summary>
    public LuaString NewString(double number)
    {
        Spend(NumberFormatter.Steps);
        Span<byte> text = stackalloc byte[NumberFormatter.BytesMax];
        return NewString(text[..NumberFormatter.WriteGeneral(number, NumberFormatter.LuaDigits, text)]);
    }

    /// <summary>Counts a string that the caller is about to make.</summary>
    public void AllocateString(long length)
    {
        Allocate(length + LuaString.OverheadBytes);
        SpendOnScan(length);
    }

    [DoesNotReturn]
    public static void ThrowOutOfMemory() => throw new BudgetException("script used more than its budget of memory (the setting script-memory)") { IsMemory = true };

    protected void Refill(long steps, long bytes)
    {
        _steps = _stepsGiven = steps;
        _bytes = _bytesGiven = bytes;
    }

    [DoesNotReturn]
    private static void ThrowOutOfSteps() => throw new BudgetException("script used more than its budget of steps (the setting script-steps)");
}

/// <summary>The run ends here. No <c>pcall</c> of the script catches it.</summary>
internal sealed class BudgetException(string message) : Exception(message)
{
    public bool IsMemory { get; init; }
}
