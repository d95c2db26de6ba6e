using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvNode;

/// <summary>
/// Facts that hold unless this program is wrong. They are checked in Release too: a stop is better than a wrong answer.
/// </summary>
public static class Invariant
{
    /// <param name="holds">The fact.</param>
    /// <param name="fact">The fact in words; without it, the condition as it stands in the source.</param>
    /// <exception cref="InvariantException">The fact does not hold. Nobody catches it to go on: the node stops.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Check([DoesNotReturnIf(false)] bool holds, [CallerArgumentExpression(nameof(holds))] string fact = "")
    {
        if (!holds)
        {
            Fail(fact);
        }
    }

    /// <summary>As the other one, and the message names two numbers: what is, and what should be.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Check([DoesNotReturnIf(false)] bool holds, string fact, ulong actual, ulong expected)
    {
        if (!holds)
        {
            Fail($"{fact}: {actual}, expected {expected}");
        }
    }

    [DoesNotReturn]
    private static void Fail(string fact) => throw new InvariantException(fact);
}

/// <summary>This program is wrong: to go on could give wrong answers.</summary>
/// <param name="fact">The condition that does not hold.</param>
public sealed class InvariantException(string fact) : Exception("this must hold and does not: " + fact);
