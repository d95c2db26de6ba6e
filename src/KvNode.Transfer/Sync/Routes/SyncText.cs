using System.Globalization;
using System.Text;
using System.Text.Json;
using KvNode.Commands.Stats;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>The bodies of redis-GunYu's interface.</summary>
internal static class SyncText
{
    private const string Prefix = "redisGunYu_";

    /// <summary>The members that redis-GunYu has, and what this node knows beyond them.</summary>
    public static byte[] Status(IEnumerable<SyncInput> inputs, bool isLeader) => Json(json =>
    {
        json.WriteStartArray();
        foreach (var input in inputs)
        {
            json.WriteStartObject();
            json.WriteString("Input", input.Address);
            json.WriteString("Role", isLeader ? "leader" : "follower");
            json.WriteBoolean("Transaction", true);
            json.WriteString("State", input.State);
            if (input.Run is { } run)
            {
                WriteProgress(json, run);
            }
            else if (input.Own is var (source, progress))
            {
                json.WriteString("Phase", source.Phase.ToString().ToLowerInvariant());
                json.WriteString("ReplId", source.Id);
                json.WriteNumber("Offset", source.Offset);
                json.WriteString("Error", progress.Problem);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
    });

    /// <summary>The addresses as redis-GunYu's file names them. Passwords are not shown.</summary>
    public static byte[] ConfigJson(IReadOnlyCollection<SyncInput> inputs) => Json(json =>
    {
        json.WriteStartObject();
        foreach (var (name, addresses) in Sides(inputs))
        {
            json.WriteStartObject(name);
            json.WriteStartObject("Redis");
            json.WriteStartArray("Addresses");
            addresses.ForEach(json.WriteStringValue);
            json.WriteEndArray();
            json.WriteString("UserName", "***");
            json.WriteString("Password", "***");
            json.WriteEndObject();
            json.WriteEndObject();
        }

        json.WriteEndObject();
    });

    /// <inheritdoc cref="ConfigJson"/>
    public static byte[] ConfigYaml(IReadOnlyCollection<SyncInput> inputs)
    {
        var text = new StringBuilder();
        foreach (var (name, addresses) in Sides(inputs))
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"{name.ToLowerInvariant()}:\n  redis:\n    addresses:{(addresses.Count == 0 ? " []" : "")}\n");
            addresses.ForEach(address => text.Append(CultureInfo.InvariantCulture, $"    - {YamlScalar(address)}\n"));
            _ = text.Append("    userName: \"***\"\n    password: \"***\"\n");
        }

        return Encoding.UTF8.GetBytes(text.ToString());
    }

    public static byte[] Metrics(IReadOnlyCollection<SyncInput> inputs)
    {
        var text = new StringBuilder();
        Add("input_sync_state", "gauge", static (input, add) =>
        {
            foreach (var state in (string[])["ready_run", "run", "pause", "stop"])
            {
                add($",state=\"{state}\"", input.State == state ? 1 : 0);
            }
        });
        AddOfBoth("input_input_sync", static run => (int)run.Phase, static (source, link) => link.IsConnected ? (int)source.Phase : 0);
        AddOfRuns("input_sync_type", "counter", static (progress, add) =>
        {
            add(",sync_type=\"full\"", progress.FullSyncs);
            add(",sync_type=\"incr\"", progress.PartialResyncs);
        });
        AddOfBoth("input_offset", static run => run.Offset + run.Behind, static (source, _) => source.Offset);
        AddOfBoth("output_send_offset", static run => OrNone(run.Offset), static (source, _) => OrNone(source.Offset));
        AddOfBoth("output_ack_offset", static run => OrNone(run.Offset), static (source, _) => OrNone(source.Offset));
        AddOfBoth("output_full_sync", static run => run.CopyPercent, CopyPercent);
        AddOfRuns("output_rdb_key_send", "counter", static (progress, add) => add("", progress.Keys));
        AddOfRuns("output_rdb_key_filter", "counter", static (progress, add) => add("", progress.KeysLeftOut));
        AddOfRuns("output_received_cmd", "counter", static (progress, add) => add("", progress.Commands));
        return Encoding.UTF8.GetBytes(text.ToString());

        void Add(string name, string kind, Action<SyncInput, Action<string, long>> write)
        {
            _ = text.Append(CultureInfo.InvariantCulture, $"# TYPE {Prefix}{name} {kind}\n");
            foreach (var input in inputs)
            {
                var source = MetricsText.Label("input", input.Address);
                write(input, (labels, value) => text.Append(CultureInfo.InvariantCulture, $"{Prefix}{name}{{{source}{labels}}} {value}\n"));
            }
        }

        // The cluster's own link stores what it receives, so it has one offset for all three.
        void AddOfBoth(string name, Func<SyncProgress, long> ofRun, Func<Source, SourceProgress, long> ofOwn) => Add(name, "gauge", (input, add) =>
        {
            if (input.Run is { } run)
            {
                add("", ofRun(run.Progress));
            }
            else if (input.Own is var (source, link))
            {
                add("", ofOwn(source, link));
            }
        });

        void AddOfRuns(string name, string kind, Action<SyncProgress, Action<string, long>> write) => Add(name, kind, (input, add) =>
        {
            if (input.Run is { } run)
            {
                write(run.Progress, add);
            }
        });
    }

    private static long OrNone(long offset) => offset == 0 ? -1 : offset;

    private static long CopyPercent(Source source, SourceProgress link) =>
        source.Phase == SourcePhase.Follow ? 100 : link.Copy is { BytesInAll: > 0 } copy ? 100 * copy.Bytes / copy.BytesInAll : 0;

    /// <summary>A string of JSON is one of YAML too.</summary>
    private static string YamlScalar(string text) =>
        text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or ':' or '-' or '_') ? text : $"\"{JsonEncodedText.Encode(text)}\"";

    private static void WriteProgress(Utf8JsonWriter json, SyncRun run)
    {
        json.WriteString("Phase", run.Progress.Phase.ToString().ToLowerInvariant());
        json.WriteString("ReplId", run.Progress.Id);
        json.WriteNumber("Offset", run.Progress.Offset);
        json.WriteNumber("LagBytes", run.Progress.Behind);
        json.WriteNumber("LagMs", (long)run.Progress.Lag.TotalMilliseconds);
        json.WriteNumber("CopyPercent", run.Progress.CopyPercent);
        json.WriteNumber("Keys", run.Progress.Keys);
        json.WriteString("Skipped", run.Skipped);
        json.WriteString("Error", run.Problem.Length > 0 ? run.Problem : run.Progress.Error);
    }

    private static (string Name, List<string> Addresses)[] Sides(IReadOnlyCollection<SyncInput> inputs) =>
    [
        ("Input", [.. inputs.Select(static input => input.Address)]),
        ("Output", [.. inputs.Where(static input => input.Target is not null).Select(static input => input.Target!.ToString())]),
    ];

    private static byte[] Json(Action<Utf8JsonWriter> write)
    {
        using var stream = new MemoryStream();
        using (var json = new Utf8JsonWriter(stream))
        {
            write(json);
        }

        return stream.ToArray();
    }
}
