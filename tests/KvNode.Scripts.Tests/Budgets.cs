namespace KvNode.Scripts.Tests;

/// <summary>The budget of a script in the tests.</summary>
internal static class Budgets
{
    public static ScriptSettings Default => new() { StepsMax = 100_000_000, BytesMax = 64 << 20, Protocol = 2, FindsGarbage = true, HasFullPrices = true };
}
