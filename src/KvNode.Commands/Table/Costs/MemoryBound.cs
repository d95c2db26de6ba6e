using System.Globalization;
using KvNode.Scripts;

namespace KvNode.Commands.Table.Costs;

/// <summary>The memory that one write may take on the member that has the least. The default is no bound, as below cluster level 3.</summary>
internal readonly record struct MemoryBound(uint MiB)
{
    /// <summary>The remedy in each error that this bound causes.</summary>
    public const string Remedy = "split the work into smaller steps, or give that member more memory";

    public long Bytes => MiB == 0 ? long.MaxValue : (long)MiB << 20;

    /// <summary>A command is in memory six times before it is applied, beside the 128 MiB that the node itself takes.</summary>
    public long CommandBytes => Math.Max(Bytes / 4, (Bytes / 2) - (16 << 20));

    /// <summary>The values of a script take about twice the memory that the interpreter counts. PERSISTED: it decides what entries do.</summary>
    public ScriptSettings Limit(in ScriptSettings settings) =>
        Bytes / 2 < settings.BytesMax ? settings with { BytesMax = Bytes / 2, BytesOrigin = Describe(Bytes / 2) } : settings;

    /// <summary>Names a part of this bound in an error.</summary>
    public static string Describe(long bytes) =>
        string.Create(CultureInfo.InvariantCulture, $"the {bytes} bytes that the member with the least memory allows");
}
