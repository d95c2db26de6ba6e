using System.CommandLine;
using KvNode.Commands;
using KvNode.Protocol;
using KvNode.Server.Http;

namespace KvNode.Server.Options;

/// <summary>The node's flags in one parsed line, with the defaults that depend on other flags.</summary>
internal sealed class FlagValues(FlagTable flags, FlagSources sources, ParseResult result)
{
    public string DataDirectory => field ??= IsSet(flags.Data) || sources.File is not { } file
        ? result.GetRequiredValue(flags.Data)
        : file.DefaultDirectory(flags.Data.Default);

    public string LogDirectory => OrElse(result.GetValue(flags.LogDirectory), DataDirectory);

    public string Advertise => OrElse(result.GetValue(flags.Advertise), FirstOf(Addresses()).Reachable());

    public int WriteBufferBytes => IsSet(flags.WriteBuffer) ? result.GetValue(flags.WriteBuffer) : Memory.WriteBufferBytes;

    private MemoryPlan Memory => field ??= new MemoryPlan(flags.Memory.ValueIn(result) ?? MemoryLimit.Read());

    /// <summary>Checks the flags together.</summary>
    public Invocation ToNode()
    {
        var options = ToOptions();
        return options.Problem() is { } problem ? new Invocation.Refuse(problem)
            : new Invocation.RunNode(RedisFileOptions.RefuseOwnDump(ClientBuffers.Fit(options, IsSet, sources.File?.OutputLimits)));
    }

    public NodeOptions ToOptions()
    {
        var listen = Addresses();
        var http = result.GetValue(flags.HttpConfig) ?? HttpSettings.Default;
        var options = new NodeOptions
        {
            Listen = FirstOf(listen),
            HasTcp = listen.Length > 0,
            ListenToo = listen.Length > 1 ? listen[1..] : [],
            Http = flags.Http.ValueIn(result) ?? AddressIn(http),
            HttpSettings = http,
            Advertise = Advertise,
            DataDirectory = DataDirectory,
            LogDirectory = LogDirectory,
            QueryBufferBytes = BufferBytes(flags.QueryBuffer),
            OutputBufferBytes = BufferBytes(flags.OutputBuffer),
            Memory = Memory,
            WriteBufferBytes = WriteBufferBytes,
            WriteBufferBytesMax = IsSet(flags.WriteBuffer) ? WriteBufferBytes : Memory.WriteBufferBytesMax,
        };
        options = flags.Fill(options, result);
        options = options with { Warnings = [.. http.Warnings.Concat(options.Security.Warnings()).Concat(Memory.Warnings(WriteBufferBytes))] };
        return sources.File?.Complete(options, IsSet) ?? options;
    }

    private static string OrElse(string? text, string otherwise) => string.IsNullOrEmpty(text) ? otherwise : text;

    /// <returns>Empty for <c>port 0</c>.</returns>
    private ListenAddress[] Addresses()
    {
        var own = result.GetRequiredValue(flags.Address);
        var origin = result.GetResult(flags.Address) is { Implicit: false } ? ConfigOrigin.Argument : ConfigOrigin.Variable;
        return sources.File?.RedisAddresses(IsSet(flags.Address) ? own : null, origin) ?? own;
    }

    /// <summary>A node without a port also has an address among the members.</summary>
    private static ListenAddress FirstOf(ListenAddress[] addresses) => addresses is [var first, ..] ? first : new ListenAddress("127.0.0.1", 0);

    private static ListenAddress? AddressIn(HttpSettings settings) =>
        ListenAddress.TryParseOptional(settings.Address, out var address) is { } problem
            ? throw new TextFileException($"--http-config: http_host: {problem}")
            : address;

    /// <summary>A buffer nobody set grows with the largest value; one that was set is left to <see cref="NodeOptions.Problem"/>.</summary>
    private int BufferBytes(Setting<int> buffer)
    {
        var bytes = result.GetValue(buffer);
        return IsSet(buffer) ? bytes : Math.Max(bytes, ProtocolLimits.CommandBytesAroundValue + result.GetValue(flags.MaxValue));
    }

    private bool IsSet(string flag) => IsSet(flags.Settings.Single(setting => setting.Flag == flag));

    private bool IsSet(ISetting setting) =>
        result.GetResult((Option)setting) is { Implicit: false } || sources.ValueOf(setting) is not null;
}
