using System.Net;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using KvNode.Transfer;
using KvNode.Transfer.Codis;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Keys that leave for a real node.</summary>
public sealed class KeyMoveTests : IAsyncLifetime
{
    private readonly WholeNode _node = new();
    private readonly IPEndPoint _otherAddress = new(IPAddress.Parse("127.0.0.2"), Ports.Free());

    public ValueTask InitializeAsync() => _node.StartAsync("--addr", $"{_otherAddress}");

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    /// <summary>A name or a proxy may lead to the cluster too, and the node cannot know all of these.</summary>
    [Theory]
    [InlineData("SLOTSMGRTONE host port 1000 k", "-ERR error on slotsrestore, migration failed")]
    [InlineData("SLOTSMGRTTAGONE host port 1000 k", "-ERR error on slotsrestore, migration failed")]
    [InlineData("SLOTSMGRTONE-ASYNC host port 1000 0 0 k", "-ERR interrupted: the specified DB is being migrated")]
    [InlineData("MIGRATE host port k 0 1000", "-ERR the target is this cluster itself")]
    [InlineData("MIGRATE host port k 0 500 REPLACE", "-ERR the target is this cluster itself")]
    public void AKeyStaysWhenItMovesToAnotherAddressOfItsCluster(string command, string reply)
    {
        using var client = Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "v"));
        var words = command.Replace("host", $"{_otherAddress.Address}", StringComparison.Ordinal).Replace("port", $"{_otherAddress.Port}", StringComparison.Ordinal).Split(' ');
        Assert.StartsWith(reply, client.Text([.. words.Select(static word => (RespArgument)word)]), StringComparison.Ordinal);
        Assert.Equal("\"v\"", client.Text("GET", "k"));
    }

    [Fact]
    public async Task MigrateDeletesNoKeyOfTheTargetThatItHasNotSent()
    {
        using var client = Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "theirs"));
        using var source = new FakeNode().Keyspace;
        var node = new FakeNode { Store = source.Store };
        source.Put("k", "ours");
        var batches = 0;
        Assert.Equal("+OK\r\n", await MigrateAsync(node, words =>
        {
            if (words[0] == "SLOTS.BEGIN" && ++batches == 1)
            {
                // Another client deletes the key before it is sent.
                source.Write(static view => view.Remove("k"u8));
                return "*2\r\n:1\r\n:1\r\n";
            }

            return words is ["SLOTS.END", _, "1"] ? "*2\r\n:0\r\n:1\r\n" : "*2\r\n:0\r\n:0\r\n";
        }));
        Assert.Equal("\"theirs\"", client.Text("GET", "k"));
    }

    [Fact]
    public async Task MigrateFindsAKeyThatItsNodeHasNotAppliedYet()
    {
        using var source = new FakeNode().Keyspace;
        var node = new FakeNode { Store = source.Store };
        Assert.Equal("+OK\r\n", await MigrateAsync(node, words =>
        {
            if (words[0] == "TIME")
            {
                source.Put("k", "new");
            }

            return "*2\r\n:0\r\n:0\r\n";
        }));
    }

    /// <summary>It has no leader, and an old state of the key.</summary>
    [Fact]
    public async Task MigrateSendsNothingWhenItsNodeCannotKnowWhatIsNewest()
    {
        using var source = new FakeNode().Keyspace;
        source.Put("k", "old");
        Assert.Equal("-CLUSTERDOWN\r\n", await MigrateAsync(new FakeNode { Store = source.Store }, static _ => "-CLUSTERDOWN\r\n", " COPY"));
        using var client = Connect();
        Assert.Equal(":0", client.Text("EXISTS", "k"));
    }

    [Theory]
    [InlineData("0", 100)]
    [InlineData("500", 500)]
    [InlineData("2000000000", TransferLimits.SlotKeysMax)]
    public void OneCallMovesALimitedNumberOfKeys(string asked, int keys)
    {
        var client = new FakeClient();
        using var reply = new RespWriter();
        byte[][] words = [.. $"SLOTSMGRTSLOT-ASYNC host 1 0 0 0 7 {asked}".Split(' ').Select(Wire.Bytes)];
        var cx = new AsyncContext(words, reply, new FakeNode(), static _ => default, CancellationToken.None) { Client = client.Info, Connection = client };
        Assert.Equal(keys, AsyncMoveRequest.Read(cx, hasSlot: true)!.Keys);
    }

    [Fact]
    public async Task AMoveSaysThatAValueIsTooLong()
    {
        using var target = Protocol.Client.RespClient.Open(Protocol.Client.ServerAddress.Require($"{_node.EndPoint}"));
        using var stop = new CancellationTokenSource();
        using var writer = new RespWriter { BytesMax = 100_000 };
        var messages = Enumerable.Range(0, 1).Select(_ =>
        {
            writer.Bulk(new byte[2 * writer.BytesMax]);
            return true;
        });
        Assert.Equal("a value is too long to move", await new MoveTransfer(target, chunkBytes: 1, stop).RunAsync(writer, messages));
    }

    /// <param name="run">Answers the commands that MIGRATE gives to its own cluster.</param>
    private async Task<string> MigrateAsync(FakeNode node, Func<string[], string> run, string options = "")
    {
        var target = _node.EndPoint;
        var client = new FakeClient();
        using var reply = new RespWriter();
        byte[][] words = [.. $"MIGRATE {target.Address} {target.Port} k 0 10000{options}".Split(' ').Select(Wire.Bytes)];
        await ((AsyncCommand)MigrateCommand.Row).Run(new AsyncContext(
            words, reply, node, command => new ValueTask<byte[]>(Wire.Bytes(run([.. command.Select(static word => Wire.Text(word))]))), CancellationToken.None)
        {
            Client = client.Info,
            Connection = client,
        });
        return Wire.Text(reply.Written);
    }

    private RespClient Connect() => new(_node.EndPoint, TimeSpan.FromSeconds(60));
}
