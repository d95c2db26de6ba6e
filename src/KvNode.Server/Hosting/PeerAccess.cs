using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Configuration;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Lets a node in by the password of a user who could add it with <c>RAFT SERVER ADD</c>. The password of an application admits no node.</summary>
/// <param name="first">They count while the node does not know its cluster's users.</param>
internal sealed class PeerAccess(UserDirectory users, FirstUsers first, IOtherShards shards, Store store) : IPeerAccess
{
    // A proof has room for four, and the flags may have a newer password than a node that was down.
    private const int StoredPasswordsShown = 2;

    private static readonly byte[] AddCommand = CommandArgs.Encode("RAFT"u8.ToArray(), "SERVER"u8.ToArray(), "ADD"u8.ToArray());

    public bool IsOpen => !users.IsPending && users.Default.Rights is { IsOpen: true } rights && MayAddNodes(rights);

    public IEnumerable<byte[]> AcceptedPasswords => HashesOf(users.IsPending ? first.Rights : Stored).Select(Convert.FromHexString);

    public IEnumerable<byte[]> OwnPasswords =>
        HashesOf(Stored).Take(StoredPasswordsShown).Union(HashesOf(first.Rights), StringComparer.Ordinal).Select(Convert.FromHexString);

    public IEnumerable<string[]> OtherShards =>
        shards.OtherShards(SlotTable.Of(store)).Select(static shard => Array.ConvertAll(shard.Members, static member => member.Address));

    private IEnumerable<UserRights> Stored => users.All.Prepend(users.Default).Select(static user => user.Rights);

    private static IEnumerable<string> HashesOf(IEnumerable<UserRights> all) =>
        all.Where(static rights => rights.IsOn && MayAddNodes(rights)).SelectMany(static rights => rights.Passwords).Distinct(StringComparer.Ordinal);

    private static bool MayAddNodes(UserRights rights)
    {
        var args = CommandReader.Parse(AddCommand);
        return CommandTable.Default.TryFindRow(args, out var row) && rights.MayRun(row, args);
    }
}
