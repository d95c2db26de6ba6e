using System.Text;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>A node whose secret file has a blank talks to nodes that drop the blank, and to nodes of release 1.0.0 that keep it.</summary>
public sealed class LiteralSecretTests
{
    private const string Secret = "a secret of the cluster";

    [Theory]
    [InlineData(Secret, "", true)]
    [InlineData(Secret + " ", "", true)]
    [InlineData(Secret, Secret + "\t", true)]
    [InlineData("another cluster's secret", "another cluster's secret ", false)]
    public async Task EitherFormProvesANodeInBothDirections(string secret, string literal, bool belongs)
    {
        using var withBlank = new TestNode(1, security: Security(Secret, Secret + " "));
        using var other = new TestNode(2, security: Security(secret, literal));
        Assert.Equal(belongs, await IsLetInAsync(withBlank, other));
        Assert.Equal(belongs, await IsLetInAsync(other, withBlank));
    }

    private static TransportSecurity Security(string secret, string literal) =>
        new() { Secret = Encoding.UTF8.GetBytes(secret), LiteralSecret = Encoding.UTF8.GetBytes(literal) };

    private static async Task<bool> IsLetInAsync(TestNode caller, TestNode called)
    {
        try
        {
            var hello = new PeerHello(caller.Options.Identity, PeerPurpose.Messages, called.Id);
            (await new PeerDialer(caller.Options).CallAsync(called.Address, hello, default)).Channel.Close();
            return true;
        }
        catch (PeerRefusedException e) when (e.Refusal == PeerRefusal.Proof)
        {
            return false;
        }
    }
}
