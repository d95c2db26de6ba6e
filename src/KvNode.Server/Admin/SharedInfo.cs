using System.Diagnostics;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Features;

namespace KvNode.Server.Admin;

/// <summary>Lets the plain INFOs that wait at the same time share one report, as those of thousands of clients that reconnect. A client only gets
/// a report that was begun after its own command was ready to run. So no field is older than the command. Any thread.</summary>
internal sealed class SharedInfo
{
    private volatile Report? _last;
    private volatile MemoryReading? _memory;

    /// <summary>The only figures that may be some milliseconds older than the command. The kernel takes longer for them than a node for all of
    /// MEMORY STATS.</summary>
    public ProcessMemory ProcessMemory
    {
        get
        {
            if (_memory is not { } reading || Stopwatch.GetElapsedTime(reading.Began).TotalMilliseconds > Limits.ProcessMemoryMilliseconds)
            {
                reading = new MemoryReading(Stopwatch.GetTimestamp(), ProcessMemory.Read());
                _memory = reading;
            }

            return reading.Memory;
        }
    }

    /// <summary>The <see cref="InfoReport"/> in UTF-8. The caller must not change it.</summary>
    public byte[] Get(IFeatureHost node, ClientInfo client, string[] wanted)
    {
        if (wanted.Length == 0 && _last is { } last && last.Began > client.ReadyAt && last.IsOfBalancerPort == client.IsAtBalancerPort)
        {
            return last.Text;
        }

        var began = Stopwatch.GetTimestamp();
        var text = Encoding.UTF8.GetBytes(InfoReport.Write(node, wanted, client.IsAtBalancerPort));
        if (wanted.Length == 0)
        {
            _last = new Report(began, client.IsAtBalancerPort, text);
        }

        return text;
    }

    private sealed record Report(long Began, bool IsOfBalancerPort, byte[] Text);

    private sealed record MemoryReading(long Began, ProcessMemory Memory);
}
