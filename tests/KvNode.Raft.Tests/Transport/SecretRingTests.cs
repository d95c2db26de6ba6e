using System.Text;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>A node with two secrets talks to each node that has one of them.</summary>
public sealed class SecretRingTests
{
    private const string Secret = "a secret of the cluster";

    [Theory]
    [InlineData(Secret, "", true)]
    [InlineData(Secret + " ", "", true)]
    [InlineData(Secret, Secret + "\t", true)]
    [InlineData("another cluster's secret", "another cluster's secret ", false)]
    public async Task EitherSecretProvesANodeInBothDirections(string secret, string second, bool belongs)
    {
        using var withBoth = new TestNode(1, security: Security(Secret, Secret + " "));
        using var other = new TestNode(2, security: Security(secret, second));
        Assert.Equal(belongs, await IsLetInAsync(withBoth, other));
        Assert.Equal(belongs, await IsLetInAsync(other, withBoth));
    }

    private static TransportSecurity Security(string secret, string second) =>
        new() { Secrets = new([.. new[] { secret, second }.Where(static one => one.Length > 0).Select(Encoding.UTF8.GetBytes)]) };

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
