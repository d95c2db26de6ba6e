// A host of the built package. tests/library.sh makes its project outside the checkout.
// Arguments: a new directory, and "before" or "after": when the host opens its own LightningDB.
using KvNode.Embedded;
using LightningDB;
using StackExchange.Redis;

var own = args[1] == "before" ? OpenOwnStore() : null;
await using var first = await StartAsync("a", join: null);
await using var second = await StartAsync("b", $"{first.EndPoint}");
await using var third = await StartAsync("c", $"{first.EndPoint}");
own ??= OpenOwnStore();

KvNodeServer[] nodes = [first, second, third];
var clients = await Task.WhenAll(nodes.Select(node => ConnectionMultiplexer.ConnectAsync($"{node.EndPoint},connectTimeout=60000,asyncTimeout=60000")));
foreach (var client in clients)
{
    await client.GetDatabase().StringDecrementAsync("count");
}

// The stemmers and LZ4 are packages inside ours.
var database = clients[0].GetDatabase();
await database.ExecuteAsync("FT.CREATE", "shop", "SCHEMA", "name", "TEXT");
await database.HashSetAsync("item", "name", "Running shoes");
await database.StringSetAsync("long", new string('x', 10_000));

var address = (string?)await database.ExecuteAsync("RAFTLEADER");
var leader = Array.FindIndex(nodes, node => $"{node.EndPoint}" == address);
await nodes[leader].DisposeAsync();
database = clients[(leader + 1) % nodes.Length].GetDatabase();
Console.WriteLine($"count: {(string?)await database.StringGetAsync("count")}");
Console.WriteLine($"found: {(await database.ExecuteAsync("FT.SEARCH", "shop", "run", "NOCONTENT")) is var found && Has(found, "item")}");
Console.WriteLine($"long: {(await database.StringGetAsync("long")).Length()}");

using (own)
{
    using var transaction = own.BeginTransaction(TransactionBeginFlags.ReadOnly);
    using var table = transaction.OpenDatabase();
    Console.WriteLine($"own: {transaction.Get(table, "key"u8).resultCode}");
}

var libraries = File.ReadLines("/proc/self/maps").Select(line => Path.GetFileName(line)).Where(name => name.Contains("lmdb.so"));
Console.WriteLine($"libraries: {string.Join(' ', libraries.Distinct().Order())}");

// Nobody disposes this node, so the exit of the process has to delete its directory.
var temporary = await KvNodeServer.StartTemporaryAsync();
var temporaryClient = await ConnectionMultiplexer.ConnectAsync($"{temporary.ConnectionString},connectTimeout=60000,asyncTimeout=60000");
Console.WriteLine($"temporary: {await temporaryClient.GetDatabase().StringIncrementAsync("count")}");

static bool Has(RedisResult reply, string text) => reply.Length < 0 ? $"{reply}" == text : ((RedisResult[])reply!).Any(item => Has(item, text));

Task<KvNodeServer> StartAsync(string name, string? join) => KvNodeServer.StartAsync(
    new KvNodeOptions { DataDirectory = Path.Combine(args[0], name), Address = "127.0.0.1:0", Join = join, Flags = { ["leader-wait"] = "60000" } });

LightningEnvironment OpenOwnStore()
{
    var environment = new LightningEnvironment(Path.Combine(args[0], "own"));
    environment.Open();
    using var transaction = environment.BeginTransaction();
    using var table = transaction.OpenDatabase();
    transaction.Put(table, "key"u8, "value"u8).ThrowOnError();
    transaction.Commit().ThrowOnError();
    return environment;
}
