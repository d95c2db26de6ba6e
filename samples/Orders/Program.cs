using KvNode.Embedded;
using StackExchange.Redis;

var builder = WebApplication.CreateBuilder(new WebApplicationOptions { Args = args, ContentRootPath = AppContext.BaseDirectory });
builder.Services.AddKvNode(builder.Configuration.GetRequiredSection("KvNode"));

// Each instance talks to its own node. A command waits through an election.
builder.Services.AddSingleton<IConnectionMultiplexer>(static services =>
    ConnectionMultiplexer.Connect($"{services.GetRequiredService<KvNodeServer>().ConnectionString},asyncTimeout=30000"));

var app = builder.Build();
app.MapHealthChecks("/health");

// No two instances give out the same number.
app.MapPost("/orders/{item}", static async (string item, IConnectionMultiplexer redis) =>
{
    var database = redis.GetDatabase();
    var order = $"{await database.StringIncrementAsync("order-number")} {item}";
    await database.ListRightPushAsync("orders", order);
    return order;
});

// Only one caller gets each order, at whichever instance it asks.
app.MapPost("/next", static async (IConnectionMultiplexer redis) =>
{
    string? order = await redis.GetDatabase().ListLeftPopAsync("orders");
    return order is null ? Results.NoContent() : Results.Text(order);
});

await app.RunAsync();
