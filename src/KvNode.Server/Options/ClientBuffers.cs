using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Protocol;

namespace KvNode.Server.Options;

/// <summary>Fits the buffers of clients to the node's memory. A size that the operator has set stays, and gets a warning if it does not fit.</summary>
internal static class ClientBuffers
{
    public const string NoSizeOrShare = "argument must be a memory or percent value";

    /// <summary>A value of <c>maxmemory-clients</c> as CONFIG GET shows it: bytes, or a percentage of <c>maxmemory</c>. Null: it is neither.</summary>
    public static string? Normalize(string text) => text switch
    {
        [.. var digits, '%'] when byte.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var percent) && percent <= 100 => $"{percent}%",
        _ => MemorySize.TryParse(text, out var bytes) ? $"{bytes}" : null,
    };

    /// <param name="text">A result of <see cref="Normalize"/>.</param>
    public static long BytesOf(string text, long maxMemoryBytes) => text is [.. var digits, '%']
        ? maxMemoryBytes / 100 * long.Parse(digits, CultureInfo.InvariantCulture)
        : long.Parse(text, CultureInfo.InvariantCulture);

    /// <param name="wantedBytes">Of <c>maxmemory-clients</c>; 0: it is not set.</param>
    public static long WithinMemory(long wantedBytes, MemoryPlan memory) => wantedBytes > 0 ? Math.Min(wantedBytes, memory.ClientBytes) : memory.ClientBytes;

    /// <param name="isSet">Tells whether a flag is set anywhere.</param>
    /// <param name="classes">Null: the node has no <c>client-output-buffer-limit</c>.</param>
    public static NodeOptions Fit(NodeOptions options, Func<string, bool> isSet, ClassLimits? classes)
    {
        var (memory, warnings) = (options.Memory, options.Warnings.ToList());
        var query = isSet("--query-buffer") ? options.QueryBufferBytes : Math.Min(options.QueryBufferBytes, memory.BufferBytesMax);
        var hardBytes = classes is null ? 0 : Math.Max(classes.Normal.HardBytes, classes.Subscriber.HardBytes);
        var output = isSet("--client-output-buffer") ? options.OutputBufferBytes
            : (int)Math.Clamp(hardBytes, Math.Min(options.OutputBufferBytes, memory.BufferBytesMax), Limits.OutputBufferBytes.Max);
        if (hardBytes > output || classes is { Subscriber.HardBytes: 0 })
        {
            warnings.Add($"{ClassLimits.Name} asks for more than --client-output-buffer, so the limit is {ValueParsers.SizeText(output)}");
        }

        var writeBytes = WriteBytesOf(memory);
        var ofMemory = $"With {Describe(memory)}";
        if ((isSet("--max-value") && options.MaxValueBytes > writeBytes) || query > memory.BufferBytesMax)
        {
            warnings.Add($"{ofMemory} a write may be {writeBytes >> 20} MiB long, whatever --max-value and --query-buffer allow");
        }

        if (Math.Max(query, output) > Math.Max(memory.ClientBytes, memory.BufferBytesMax) || options.AllClientsBytes > memory.ClientBytes)
        {
            warnings.Add($"{ofMemory} all clients together may hold {memory.ClientBytes >> 20} MiB in their buffers, whatever other settings allow");
        }

        return options with
        {
            QueryBufferBytes = query,
            OutputBufferBytes = output,
            FitsQueryBuffer = !isSet("--query-buffer"),
            FitsOutputBuffer = !isSet("--client-output-buffer"),
            AllClientsBytes = WithinMemory(options.AllClientsBytes, memory),
            Warnings = [.. warnings],
        };
    }

    /// <summary>Changes the longest value of a running node. The buffers that nobody has set grow with it, as they do at a start.</summary>
    /// <exception cref="FormatException">The node has too little memory for such a value.</exception>
    public static NodeOptions WithValueBytes(NodeOptions options, int bytes)
    {
        // A tool may set the default, or the value that CONFIG GET has shown.
        var bytesMax = Math.Max(WriteBytesOf(options.Memory), Math.Max(options.MaxValueBytes, CommandLimits.ValueBytes.Default));
        if (bytes > bytesMax)
        {
            throw new FormatException(
                $"with {Describe(options.Memory)} the node cannot take such a value: set at most {ValueParsers.SizeText(bytesMax)}, or give the node more memory");
        }

        var needed = Math.Min(ProtocolLimits.CommandBytesAroundValue + bytes, options.Memory.BufferBytesMax);
        return options with
        {
            MaxValueBytes = bytes,
            QueryBufferBytes = options.FitsQueryBuffer ? Math.Max(options.QueryBufferBytes, needed) : options.QueryBufferBytes,
            OutputBufferBytes = options.FitsOutputBuffer ? Math.Max(options.OutputBufferBytes, needed) : options.OutputBufferBytes,
        };
    }

    private static long WriteBytesOf(MemoryPlan memory) => memory.WriteMiB * 1024L * 1024 / 2;

    private static string Describe(MemoryPlan memory) => $"{memory.Limit.Bytes >> 20} MiB of memory ({memory.Limit.Source})";
}
