using KvNode.Commands.Types;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Health;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Reads where the store of a stopped node stands, although any of its files may be damaged. The caller must not hold the data directory's lock.</summary>
internal sealed class StoppedNode(string dataDirectory, string logDirectory)
{
    private bool HasPosition => File.Exists(Path.Combine(dataDirectory, DataFiles.Position));

    /// <summary>Only a member of a larger cluster has the file <c>position</c>. If no file names another member, the entries that did are lost.</summary>
    public bool IsOnlyVoter(KnownMembers known) => known.IsOnlyVoter && (known.Others.Length > 0 || !HasPosition);

    /// <summary>The files show that the node has other voters, even if they do not name them any more.</summary>
    public bool IsMember(KnownMembers known) => !IsOnlyVoter(known) && (known.Others.Length > 0 || HasPosition);

    /// <summary>The command for a message. If the files name no member, it hands on the <c>--join</c> of this start.</summary>
    public string SetAsideCommand(KnownMembers known, NodeOptions options) =>
        new OperatorCommands(dataDirectory, logDirectory).SetAside(known.Others.Length > 0 ? [] : Rejoin.OthersOfFlags(options));

    public KnownMembers FindMembers() => KnownMembers.Find(dataDirectory, logDirectory, ReadPosition() ?? ReadStore() ?? default);

    /// <returns>Null: the file <c>position</c> is missing or damaged, or the identity is.</returns>
    public StoredState? ReadPosition()
    {
        try
        {
            return new StateNote(dataDirectory).Read() is { } noted ? new StoredState(noted.Durable, noted.InstalledAt, noted.EngineState) : null;
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return null;
        }
    }

    /// <returns>Null: the store is missing, or does not open.</returns>
    /// <exception cref="DirectoryLockedException">A node, or a tool, is running on it.</exception>
    public StoredState? ReadStore()
    {
        try
        {
            if (!File.Exists(Store.DataFileIn(dataDirectory)))
            {
                return null;
            }

            // Nothing is applied, so nothing is made durable.
            using var store = Store.Open(dataDirectory, new StoreOptions { Layouts = DataTypes.Layouts, EnsureLogDurable = static _ => { }, Fatal = static e => throw e });
            var state = store.DurablePosition;
            return new StoredState(new EntryId(state.Term, state.Index), new EntryId(state.InstalledTerm, state.InstalledIndex), state.EngineState.ToArray());
        }
        catch (Exception e) when (StoreDamage.Explains(e) || e is InvalidDataException or (IOException and not DirectoryLockedException))
        {
            return null;
        }
    }
}
