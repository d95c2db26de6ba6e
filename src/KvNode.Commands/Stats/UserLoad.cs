using System.Runtime.InteropServices;

namespace KvNode.Commands.Stats;

/// <summary>The load that one user's clients have put on this node. Any thread.</summary>
/// <remarks>No request adds its command or its bytes here, because all socket loops would share these fields. See <see cref="ConnectionLoad"/>.</remarks>
internal sealed class UserLoad
{
    private long _commands;
    private long _timeTicks;
    private long _bytesIn;
    private long _bytesOut;
    private long _refused;

    public LoadFigures Read(long connections) => new(
        connections, Volatile.Read(ref _commands), Volatile.Read(ref _timeTicks) / TimeSpan.TicksPerMicrosecond,
        Volatile.Read(ref _bytesIn), Volatile.Read(ref _bytesOut), Volatile.Read(ref _refused));

    public void Add(in Traffic traffic)
    {
        _ = Interlocked.Add(ref _commands, traffic.Commands);
        _ = Interlocked.Add(ref _bytesIn, traffic.BytesIn);
        _ = Interlocked.Add(ref _bytesOut, traffic.BytesOut);
    }

    public void AddTime(TimeSpan time) => Interlocked.Add(ref _timeTicks, time.Ticks);

    public void CountRefusal() => Interlocked.Increment(ref _refused);

    /// <summary>Counts an error reply whose code says that rights or space have refused the command. A client's own mistake, such as WRONGTYPE, is no refusal.</summary>
    /// <remarks>The refusals by a budget, and those of a script's commands by rights, have the code ERR. So their writers call <see cref="CountRefusal"/>.</remarks>
    /// <param name="text">The error without its <c>-</c>.</param>
    public void CountIfRefusal(ReadOnlySpan<byte> text)
    {
        if (text.StartsWith("NOPERM "u8) || text.StartsWith("OOM "u8))
        {
            CountRefusal();
        }
    }

    public void Clear()
    {
        _ = Interlocked.Exchange(ref _commands, 0);
        _ = Interlocked.Exchange(ref _timeTicks, 0);
        _ = Interlocked.Exchange(ref _bytesIn, 0);
        _ = Interlocked.Exchange(ref _bytesOut, 0);
        _ = Interlocked.Exchange(ref _refused, 0);
    }
}

/// <summary>One line of INFO users.</summary>
/// <remarks>ON THE WIRE in this order, little-endian.</remarks>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct LoadFigures(long Connections, long Commands, long Microseconds, long BytesIn, long BytesOut, long Refused)
{
    /// <summary>Adds the figures of another node.</summary>
    public LoadFigures Add(in LoadFigures other) => new(
        Connections + other.Connections, Commands + other.Commands, Microseconds + other.Microseconds,
        BytesIn + other.BytesIn, BytesOut + other.BytesOut, Refused + other.Refused);
}
