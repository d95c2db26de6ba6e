using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvNode.Scripts.Values;

/// <summary>The remaining limits of a run. Every node counts the same, so a script ends at the same place
/// everywhere.</summary>
/// <remarks>Bytes count when they are allocated. The runtime's collector has no say, because it runs at other moments on each node.</remarks>
internal class Budget
{
    // A script that only reads reports to its quota after so many steps. A step is so many of the quota's units of work.
    private const int PortionSteps = 16 * 1024;
    private const int WorkPerStep = 4;

    // A fiber is another thread, so the quota is kept here. The steps of later portions are not in _steps.
    private ReadQuota? _quota;
    private long _laterSteps;
    private long _reportBelowBytes;
    private long _steps = long.MaxValue;
    private long _bytes = long.MaxValue;
    private long _stepsGiven = long.MaxValue;
    private long _bytesGiven = long.MaxValue;

    public long StepsUsed => _stepsGiven - _steps - _laterSteps;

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
            EndPortion();
        }
    }

    /// <summary>Pays for work that is free up to cluster level 2.</summary>
    public void SpendInFull(long steps) => Spend(HasFullPrices ? steps : 0);

    /// <summary>Call it before the allocation.</summary>
    /// <exception cref="BudgetException">The run has no memory left.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Allocate(long bytes)
    {
        if ((_bytes -= bytes) < _reportBelowBytes)
        {
            ReportMemory();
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
        _quota = ReadQuota.Current;
        _stepsGiven = steps;
        _bytes = _bytesGiven = bytes;
        BeginPortion(steps);
        PlanReport();
    }

    private void BeginPortion(long stepsLeft)
    {
        _steps = _quota is null ? stepsLeft : Math.Min(stepsLeft, PortionSteps);
        _laterSteps = stepsLeft - _steps;
    }

    private void EndPortion()
    {
        if (_steps + _laterSteps < 0)
        {
            ThrowOutOfSteps();
        }

        _quota!.Spend((PortionSteps - _steps) * WorkPerStep);
        BeginPortion(_steps + _laterSteps);
    }

    private void PlanReport() => _reportBelowBytes = _quota is null ? 0 : Math.Max(0, _bytes - ReadQuota.ReportedBytesMin);

    private void ReportMemory()
    {
        if (_bytes < 0)
        {
            ThrowOutOfMemory();
        }

        // Values take about twice the bytes that are counted.
        _quota!.Hold(ReadMemory.Script, 2 * BytesUsed);
        PlanReport();
    }

    [DoesNotReturn]
    private static void ThrowOutOfSteps() => throw new BudgetException("script used more than its budget of steps (the setting script-steps)");
}

/// <summary>The run ends here. No <c>pcall</c> of the script catches it.</summary>
internal sealed class BudgetException(string message) : Exception(message)
{
    public bool IsMemory { get; init; }
}
