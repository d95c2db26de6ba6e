using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>A client that keeps logging in as a user whose line is deleted. A member with a restored volume may accept that login until it has caught up,
/// but it must serve no key.</summary>
internal sealed class FormerUser(AclFiles files, FrontLoad load) : IFrontClient
{
    private const string Key = "former-user";

    public void RunRound(RespClient connection, Random random)
    {
        if (files.Removed is not [_, ..] removed)
        {
            return;
        }

        var user = removed[random.Next(removed.Length)];
        var login = AclFiles.LogIn(connection, user);
        if (AclFiles.IsRefusal(login) || load.HasRun(login, isWrite: false) == false)
        {
            return;
        }

        var reply = connection.Call(random.Next(2) == 0 ? "GET" : "INCR", Key);
        Assert.True(reply.IsError, $"the removed user {user} gets {reply}");
    }

    public void Check(RespClient connection) => Assert.Equal(0, load.ReadAtEnd(connection, "EXISTS", Key).Integer);

    public override string ToString() => "the client of the removed users";
}
