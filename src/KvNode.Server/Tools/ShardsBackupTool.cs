using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode backup HOST:PORT DIR --all-shards</c>: fetches the state of each shard.</summary>
/// <remarks>The files get their names only when all are verified and have all slots. An earlier file beside a later one may lack the slots that have
/// moved in between.</remarks>
internal sealed class ShardsBackupTool(DirectoryStore folder, TextWriter output) : IDisposable
{
    private readonly ConcurrentDictionary<string, IObjectWriter> _drafts = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, FetchedBackup> _backups = new(StringComparer.Ordinal);

    /// <returns>The process's exit code.</returns>
    public static int Run(ServerAddress server, string directory, TextWriter output)
    {
        CheckTool.RequireDirectory(directory);
        using var folder = new DirectoryStore(Path.GetFullPath(directory));
        using var tool = new ShardsBackupTool(folder, output);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, tool.DeleteDrafts);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, tool.DeleteDrafts);
        Array.ForEach(ShardsAt(server), tool.Fetch);
        return tool.Commit(directory);
    }

    public void Dispose()
    {
        foreach (var draft in _drafts.Values)
        {
            draft.Dispose();
        }
    }

    /// <returns>The members of each shard, its leader first. All have the same login.</returns>
    private static ServerAddress[][] ShardsAt(ServerAddress server)
    {
        using var client = RespClient.OpenWithAdvice(server);
        var shards = client.Ask("CLUSTER", "SHARDS");
        return shards.IsError ? throw new IOException($"{server} does not name its shards: {shards}. Name the data port of a shard's node")
            : Array.ConvertAll(shards.Items, shard => Array.ConvertAll(shard.Items[^1].Items, node => server with
            {
                Host = node.ValueOf("endpoint")!,
                Port = int.Parse(node.ValueOf("port")!, CultureInfo.InvariantCulture),
            }));
    }

    private static (RespClient Client, ServerAddress Member) OpenAny(ServerAddress[] members)
    {
        var problems = new List<string>();
        foreach (var member in members)
        {
            try
            {
                return (RespClient.Open(member), member);
            }
            catch (IOException e)
            {
                problems.Add(e.Message);
            }
        }

        throw new IOException($"no member of a shard answers, and nothing is saved: {string.Join("; ", problems)}");
    }

    private void Fetch(ServerAddress[] members)
    {
        var (opened, member) = OpenAny(members);
        using var client = opened;
        var id = ShardMember.IdOf(client.Require("CLUSTER", "MYSHARDID").ToString());
        var name = $"shard-{id:x16}.bin";
        if (_drafts.ContainsKey(name))
        {
            throw new IOException($"{member} is of a shard that has answered at another address, and nothing is saved");
        }

        _backups[name] = BackupTool.Fetch(client, member, _drafts[name] = folder.Create(name), output as IJobProgress);
    }

    private int Commit(string directory)
    {
        var (missing, twice) = (_backups.Values.Aggregate(SlotSet.All, static (all, backup) => all.Union(backup.Rule.Slots)), SlotSet.Empty);
        foreach (var slots in _backups.Values.Select(static backup => backup.Slots))
        {
            (missing, twice) = (missing.Except(slots), twice.Union(slots.Except(missing)));
        }

        if (!missing.IsEmpty)
        {
            throw new IOException($"no shard's backup has the slots {missing}, and nothing is saved. They have moved meanwhile, or have no owner");
        }

        foreach (var (name, backup) in _backups)
        {
            _drafts[name].Commit();
            backup.Report(Path.Combine(directory, name), output);
        }

        if (!twice.IsEmpty)
        {
            output.WriteLine($"WARNING: the slots {twice} have moved meanwhile, and are in two files. The greater epoch has the newer keys");
        }

        foreach (var file in Directory.GetFiles(directory, "shard-*.bin").Where(file => !_backups.ContainsKey(Path.GetFileName(file))))
        {
            output.WriteLine($"WARNING: {file} is of no present shard, and no part of this backup");
        }

        return _backups.Values.All(static backup => backup.IsCurrent) ? ExitCodes.Ok : ExitCodes.Stale;
    }

    private void DeleteDrafts(PosixSignalContext signal)
    {
        foreach (var name in _drafts.Keys)
        {
            folder.DeleteDraftsOf(name);
        }
    }
}
