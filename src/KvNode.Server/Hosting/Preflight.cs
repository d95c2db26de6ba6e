using System.Diagnostics;
using System.Runtime.InteropServices;
using KvNode.Archive.Writing;
using KvNode.Server.Admin;
using KvNode.Server.Backups;
using KvNode.Server.Health;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;
using KvNode.Server.Upgrade;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>The steps before a node and its features exist: checks the flags against files and ports, and prepares the directories.</summary>
internal static class Preflight
{
    /// <returns>The options, completed by what the files say.</returns>
    public static async Task<NodeOptions> RunAsync(NodeOptions options, ILogger log)
    {
        options = options with { Archive = options.Archive with { Keys = BackupKeyFile.Read(options.Archive.KeyFile, options.Security.Files) } };
        Log.Starting(log, CommandLine.VersionText, Environment.ProcessId);
        Log.Directories(log, Path.GetFullPath(options.DataDirectory), Path.GetFullPath(options.LogDirectory));
        Log.Memory(log, options.Memory.Limit.Bytes >> 20, options.Memory.Limit.Source, options.WriteBufferBytes >> 20, options.MemoryBoundBytes >> 20);
        if (options.Threads > 1)
        {
            Log.Threads(log, options.Threads, Environment.ProcessorCount);
        }

        NativeLibraries.Require();
        Store.RequireOwnLayout(options.DataDirectory);
        if (ProductVersion.OpenSsl is { Length: > 0 } openSsl)
        {
            Log.Libraries(log, openSsl, Environment.Version);
        }
        else
        {
            Log.PortableSystem(log, Environment.Version, RuntimeInformation.OSDescription);
        }

        if (NativeLibraries.UntestedVersion is { } version)
        {
            Log.UntestedLmdb(log, version);
        }

        if (options.Archive.Keys is { } keys)
        {
            Log.BackupKeys(log, keys.Ids);
        }

        ListenAddress?[] further = [options.Balancer, options.Http, options.SyncHttp, options.Sentinel.Listen];
        foreach (var address in (ListenAddress?[])[options.Listen, .. options.ListenToo, .. options.PlainAddresses, .. further])
        {
            if (address is not null)
            {
                await Listener.CheckFreeAsync(address);
            }
        }

        options = await OwnEntry.ApplyAsync(options, log);
        NodeOptions.CreateDirectories(options.DataDirectory, options.LogDirectory);
        RestoreTarget.RefuseUnfinished(options.DataDirectory);
        if (StateFiles.FinishSettingAside(options.DataDirectory, options.LogDirectory) is { } aside)
        {
            Log.SetAsideFinished(log, aside.Data);
        }

        new LossMark(options.DataDirectory).RefuseStart();
        new RedisVolume(options, log).DropUnfinished();
        ConvertEarlierFiles(options, log);
        options = Rejoin.Apply(options, log);
        if (new RepairFiles(options.DataDirectory).FinishRepair())
        {
            Log.Repaired(log);
        }

        if (options.Archive.Location == "")
        {
            Archiver.WarnIfGivenUp(options.DataDirectory, log);
        }

        return options;
    }

    private static void ConvertEarlierFiles(NodeOptions options, ILogger log)
    {
        var conversion = new Conversion(options.DataDirectory, options.LogDirectory);
        if (!conversion.HasFiles)
        {
            return;
        }

        using var logLock = NodeOptions.IsSameDirectory(options.LogDirectory, options.DataDirectory) ? null : DirectoryLock.Acquire(options.LogDirectory);
        using var dataLock = DirectoryLock.Acquire(options.DataDirectory);
        if (conversion.IsNeeded)
        {
            var clock = Stopwatch.StartNew();
            Log.Converting(log);
            var keys = conversion.Run(options.WalSegmentBytes);
            Log.Converted(log, keys, clock.ElapsedMilliseconds);
        }
        else if (conversion.TryFinish())
        {
            Log.ConversionFinished(log);
        }
    }
}
