using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Configuration;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;

namespace KvNode.Server.Hosting;

/// <summary>All that is known before a node opens its store.</summary>
/// <param name="Options">Completed by the <see cref="Preflight"/>.</param>
/// <param name="Security">The node disposes its certificates.</param>
internal sealed record NodeStart(NodeOptions Options, TransportSecurity Security, FirstUsers Users, RedisVolume Volume, NodeOwner Owner)
{
    /// <summary>Reads the secrets and users, runs the <see cref="Preflight"/>, and loads the files of a Redis into a new directory.</summary>
    /// <param name="keptSettings">See <see cref="RedisVolume.KeptSettings"/>.</param>
    public static async Task<NodeStart> PrepareAsync(NodeOptions options, NodeOwner owner, ClusterSettings? keptSettings = null)
    {
        var scope = NodeScope.Current;
        Invariant.Check(options.IsGuest == scope.IsGuest, "a guest runs in a scope of its own");
        scope.Halvings = options.Memory.Halvings;
        scope.GarbageBytesMax = options.Memory.GarbageBytesMax;
        scope.Spill = (options.DataDirectory, options.Memory.SpillFromBytes, (long)options.Memory.WriteMiB << 20);

        // First: a file that is missing is a wrong setting, and nothing has been touched yet.
        var security = options.Security.Load();
        var users = FirstUsers.Read(options.Security);
        options = await Preflight.RunAsync(options, owner.Log);
        if (options is { Objection: { } wrongLine, HasJoin: false } && keptSettings is null && ClusterRecovery.IsNew(options.DataDirectory))
        {
            throw new TextFileException(wrongLine);
        }

        var volume = new RedisVolume(options, owner.Log) { KeptSettings = keptSettings };
        if (volume.Choose() is var (path, isAppendOnly))
        {
            if (users.Objection is { } objection)
            {
                throw new TextFileException(objection);
            }

            await volume.LoadAsync(path, isAppendOnly, security.Tls, owner.Stopping, FatalExit.NewHandler());
        }

        return new NodeStart(options, security, users, volume, owner);
    }

    /// <summary>The same start for a node whose state was deleted before it listened. The checks and their log lines are not repeated.</summary>
    public NodeStart AsNewMember() => this with { Options = Options with { NewNodeId = null, FormerNodeId = 0 }, Security = Options.Security.Load() };
}
