using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The lines of <c>--config</c> that concern the whole cluster.</summary>
/// <param name="Values">By name, as CONFIG GET would show them.</param>
/// <param name="Source">The Redis of <c>replicaof</c>; null for none.</param>
internal sealed record WantedSettings(IReadOnlyDictionary<string, string> Values, WantedSource? Source);

internal sealed record WantedSource(string Host, int Port)
{
    public string Address => $"{Host}:{Port}";
}

/// <summary>Gives a cluster of one node each of the <see cref="WantedSettings"/> that is new, changed or gone, and logs those that differ.</summary>
/// <remarks>A restart with the same file must not undo a CONFIG SET or a REPLICAOF NO ONE, because CONFIG REWRITE writes no file. So the node
/// notes what it has taken. PERSISTED, in the data directory:
/// <code>
/// config-applied:  for each line taken: name, blank, SHA-256 of the value in hexadecimal, line feed
/// </code></remarks>
/// <param name="wanted">Null without <c>--config</c>.</param>
internal sealed class SettingsWatch(WantedSettings? wanted, Store store, ClusterState state, string dataDirectory, ILogger log)
{
    private const string FileName = "config-applied";

    private bool _isCompared;

    /// <summary>Puts the changes into the log. Only a node without other members calls it, before it serves clients.</summary>
    /// <param name="level">The cluster's. At the first start after an upgrade it can still be too low for a setting, which then waits for the next start.</param>
    /// <exception cref="IOException">The log refused them, or the note cannot be written.</exception>
    public async Task ApplyAsync(Proposer proposer, int level)
    {
        if (wanted is not var (values, source))
        {
            return;
        }

        if (source is not null && !state.Table.TryFindFull("RAFT|FOLLOW"u8, out _))
        {
            // The entry would stop this node at each start.
            throw new IOException("this program has no feature for the setting replicaof");
        }

        values = values.Where(value => ClusterSettings.Find(Encoding.Latin1.GetBytes(value.Key))!.Level <= level).ToDictionary(StringComparer.Ordinal);
        var path = Path.Combine(dataDirectory, FileName);
        var taken = File.Exists(path) ? await File.ReadAllLinesAsync(path) : [];
        var changes = Changes(values, ClusterSettings.Of(store), taken);
        if (changes.Count > 0)
        {
            await RunAsync(proposer, ["CONFIG", "SET", .. changes.SelectMany(static change => (string[])[change.Name, change.Text])]);
            Log.SettingsTaken(log, string.Join(", ", changes.Select(static change => change.Name)));
        }

        // Following replaces all keys. A line that somebody forgot must not do that to keys that clients have written here.
        string[] sourceNote = source is null ? [] : [NoteOf("replicaof", source.Address)];
        if (source is not null && !taken.Contains(sourceNote[0]) && (state.Primary is not null || store.CountKeys() == 0))
        {
            await RunAsync(proposer, ["RAFT", "FOLLOW", source.Host, $"{source.Port}"]);
        }
        else if (source is null && state.Primary is { } followed && taken.Contains(NoteOf("replicaof", followed)))
        {
            await RunAsync(proposer, ["RAFT", "UNFOLLOW"]);
        }

        string[] notes = [.. values.Select(static value => NoteOf(value.Key, value.Value)), .. sourceNote];
        if (!notes.SequenceEqual(taken, StringComparer.Ordinal))
        {
            await File.WriteAllLinesAsync(path + ".new", notes);
            File.Move(path + ".new", path, overwrite: true);
        }
    }

    /// <summary>Says once that the cluster has other values than the file. Every second.</summary>
    public void Compare(NodeStatus status)
    {
        if (_isCompared || wanted is null || status.LeaderId == 0 || status.AppliedIndex == 0 || status.AppliedIndex < status.CommitIndex)
        {
            return;
        }

        _isCompared = true;
        var settings = ClusterSettings.Of(store);
        var names = ClusterSettings.Rows.Where(row => wanted.Values.TryGetValue(row.Name, out var text) && text != row.TextOf(settings))
            .Select(static row => row.Name).ToList();
        if (wanted.Source is { } source && source.Address != state.Primary)
        {
            names.Add("replicaof");
        }

        if (names.Count > 0)
        {
            Log.SettingsDiffer(log, string.Join(", ", names));
        }
    }

    private static string NoteOf(string name, string text) => $"{name} {Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))}";

    private static async Task RunAsync(Proposer proposer, string[] command)
    {
        var reply = await OwnReply.ToAsync(proposer, CommandArgs.Encode(Array.ConvertAll(command, Encoding.Latin1.GetBytes)));
        if (reply is not [(byte)'+', ..])
        {
            throw new IOException($"--config: {command[0]} {command[1]} failed: {Encoding.UTF8.GetString(reply).Trim()}");
        }
    }

    private static List<(string Name, string Text)> Changes(IReadOnlyDictionary<string, string> values, ClusterSettings settings, string[] taken)
    {
        var changes = new List<(string Name, string Text)>();
        foreach (var row in ClusterSettings.Rows)
        {
            var present = row.TextOf(settings);
            var next = values.TryGetValue(row.Name, out var text)
                ? taken.Contains(NoteOf(row.Name, text)) ? present : text
                : taken.Contains(NoteOf(row.Name, present)) ? row.TextOf(ClusterSettings.Default) : present;
            if (next != present)
            {
                changes.Add((row.Name, next));
            }
        }

        return changes;
    }
}
