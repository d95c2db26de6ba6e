using System.Globalization;

namespace KvNode;

/// <summary>The program has only the invariant culture. A host of the library may have one with other signs in numbers, which must reach no reply and no stored value.</summary>
public static class Culture
{
    /// <summary>Holds for the caller's execution context, and so for the tasks, timers and threads that it starts. Never call it in a context of the host.</summary>
    public static void UseInvariant() => CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;

    /// <summary>The same, but it leaves the program's empty context as it is, which is the fastest one.</summary>
    public static void EnsureInvariant()
    {
        if (!ReferenceEquals(CultureInfo.CurrentCulture, CultureInfo.InvariantCulture))
        {
            UseInvariant();
        }
    }
}
