using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class PortsTests
{
    [Fact]
    public void APortIsNotGivenOutAgainBeforeItsServerListens() => Assert.Distinct([.. Enumerable.Range(0, 500).Select(static _ => Ports.Free())]);
}
