using System.Runtime;

namespace KvNode.Testing;

/// <summary>The memory that code takes from the collected heap. A count from here is the same in every run.</summary>
/// <remarks>
/// <para>Two features of the runtime would add bytes at random, so a project with <c>CountsAllocations</c> runs without them.
/// A background collection counts the unused rest of each thread's allocation context, up to 8 KiB, as allocated.
/// Tiered compilation first runs code that boxes enums, until a timer and another thread replace it.</para>
/// <para>The shared pool keeps one array of each size for a thread, and other tests may take all further ones.
/// A count that needs more of them belongs in the collection <c>WholeProcess</c>.</para>
/// </remarks>
public static class Allocations
{
    private static readonly bool IsExact = GCSettings.LatencyMode == GCLatencyMode.Batch
        && AppContext.TryGetSwitch("System.Runtime.TieredCompilation", out var isTiered) && !isTiered;

    /// <summary>The bytes that the calling thread has allocated so far.</summary>
    public static long OfThread => IsExact
        ? GC.GetAllocatedBytesForCurrentThread()
        : throw new InvalidOperationException("this project counts allocations, so Directory.Build.props must give it CountsAllocations");

    /// <summary>The bytes that the calling thread allocates in the second of two runs. The first one initializes types and fills pools.</summary>
    public static long WhenWarm(Action run)
    {
        run();
        var before = OfThread;
        run();
        return OfThread - before;
    }
}
