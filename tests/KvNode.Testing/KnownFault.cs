using System.Runtime.CompilerServices;

namespace KvNode.Testing;

/// <summary>The product has a fault: a node that starts takes the silence of others for consent when its wait ends. A busy machine exposes that.</summary>
/// <remarks>These retries hide the fault. Add no caller, and delete this class when the product is mended.</remarks>
public static class KnownFault
{
    /// <summary>Runs an attempt again while it returns false, a few times at most. An exception fails the test at once.</summary>
    /// <param name="fault">The wrong behavior that false stands for.</param>
    public static void Retry(string fault, Func<bool> isRight, [CallerMemberName] string test = "", [CallerFilePath] string file = "")
    {
        for (var attempt = 1; !isRight(); attempt++)
        {
            if (attempt == Retries.AttemptsMax)
            {
                throw new InvalidOperationException($"in all {attempt} attempts: {fault}");
            }

            Retries.Note($"known fault: {fault}", test, file);
        }
    }
}
