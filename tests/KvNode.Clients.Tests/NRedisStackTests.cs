using System.Runtime.InteropServices;
using KvNode.Testing;
using NRedisStack;
using NRedisStack.RedisStackCommands;
using NRedisStack.Search;
using NRedisStack.Search.Aggregation;
using NRedisStack.Search.Literals.Enums;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>NRedisStack, which parses the replies of JSON and search in both protocols.</summary>
public sealed class NRedisStackTests
{
    [Theory]
    [InlineData(RedisProtocol.Resp2)]
    [InlineData(RedisProtocol.Resp3)]
    public void DocumentsAreEditedFoundAndAggregated(RedisProtocol protocol)
    {
        using var directory = new TempDirectory("stack");
        using var node = Nodes.Start(directory.Path);
        var patienceMs = (int)Nodes.Patience.TotalMilliseconds;
        using var redis = ConnectionMultiplexer.Connect($"127.0.0.1:{node.Port},protocol={protocol},connectTimeout={patienceMs},syncTimeout={patienceMs}");
        Use(redis, meanwhile: static find => find());
    }

    /// <param name="meanwhile">Calls the queries at least once.</param>
    internal static void Use(ConnectionMultiplexer redis, Action<Action> meanwhile)
    {
        var (json, search) = (redis.GetDatabase().JSON(), redis.GetDatabase().FT());
        var schema = new Schema()
            .AddTextField(new FieldName("$.Title", "title"))
            .AddTagField(new FieldName("$.Brand", "brand"))
            .AddNumericField(new FieldName("$.Price", "price"), sortable: true)
            .AddVectorField(new FieldName("$.Size", "size"), Schema.VectorField.VectorAlgo.HNSW, new() { ["TYPE"] = "FLOAT32", ["DIM"] = 2, ["DISTANCE_METRIC"] = "L2" });
        Assert.True(search.Create("bikes", new FTCreateParams().On(IndexDataType.JSON).Prefix("bike:"), schema));

        Edit(json);
        meanwhile(() => Find(search));
        FindByTextAndVector(search);
        Aggregate(search);
        Administer(search);
        Assert.True(json.Get("bike:1").IsNull);
    }

    private static void Edit(JsonCommands json)
    {
        Assert.True(json.Set("bike:1", "$", new Bike("fast light racing bike", "Swift", 900, ["red"], [1, 0])));
        Assert.True(json.Set("bike:2", "$", new Bike("light bike", "Swift", 300, ["blue"], [0, 2])));
        Assert.True(json.Set("bike:3", "$", new Bike("cargo bike", "Mule", 100, ["red", "green"], [3, 3])));
        Assert.False(json.Set("bike:3", "$", "{}", When.NotExists));
        Assert.True(json.Merge("bike:3", "$", new { Price = 1500 }));
        Assert.Equal([400], json.NumIncrby("bike:2", "$.Price", 100));
        Assert.Equal([2], json.ArrAppend("bike:2", "$.Colors", "green"));
        Assert.Equal(1, json.Del("bike:3", "$.Colors[1]"));
        Assert.Equal([JsonType.ARRAY], json.Type("bike:2", "$.Colors"));
        Assert.Equal(["blue", "green"], json.Get<Bike>("bike:2")!.Colors);
        Assert.Equal(["[900]", "[1500]"], json.MGet(["bike:1", "bike:3"], "$.Price").Select(static price => price.ToString()));
    }

    private static void Find(SearchCommands search)
    {
        Assert.Equal(["bike:2", "bike:1"], Keys(search.Search("bikes", new Query("light").SetWithScores())));
        Assert.Equal(["bike:1"], Keys(search.Search("bikes", new Query("races @brand:{$brand}").AddParam("brand", "swift").SetNoContent())));
        Assert.Equal(["bike:2"], Keys(search.Search("bikes", new Query("bike").AddFilter(new Query.NumericFilter("price", 400, 500)))));
        Assert.Contains("\"Price\":1500", Assert.Single(search.Search("bikes", new Query("-light")).ToJson()));

        var page = search.Search("bikes", new Query().SetSortBy("price", ascending: false).Limit(1, 1).ReturnFields("price"));
        Assert.Equal((3, 900), (page.TotalResults, (int)Assert.Single(page.Documents)["price"]));

        var nearest = new Query("*=>[KNN 2 @size $size AS distance]").AddParam("size", MemoryMarshal.AsBytes<float>([0, 0]).ToArray()).SetSortBy("distance");
        Assert.Equal([("bike:1", 1), ("bike:2", 4)], search.Search("bikes", nearest).Documents.Select(static bike => (bike.Id, (int)bike["distance"])));
    }

    private static void FindByTextAndVector(SearchCommands search)
    {
        var query = new HybridSearchQuery()
            .Search("cargo")
            .VectorSearch("@size", VectorData.Raw(MemoryMarshal.AsBytes<float>([0, 0]).ToArray()))
            .Combine(HybridSearchQuery.Combiner.ReciprocalRankFusion(window: 10, constant: 1))
            .ReturnFields(HybridSearchQuery.Fields.Key, HybridSearchQuery.Fields.Score, "@price")
            .Limit(0, 2);
        var found = search.HybridSearch("bikes", query);
        Assert.Equal(3, found.TotalResults);
        Assert.Equal([("bike:3", 0.75, 1500), ("bike:1", 0.5, 900)], found.Results.Select(static bike => (bike.Id, bike.Score, (int)bike["price"])));
    }

    private static void Aggregate(SearchCommands search)
    {
        var brands = search.Aggregate("bikes", new AggregationRequest()
            .GroupBy("@brand", Reducers.Count().As("count"), Reducers.Sum("@price").As("sum"))
            .Apply("@sum / @count", "mean")
            .SortBy(SortedField.Asc("@mean")));
        Assert.Equal(2, brands.TotalResults);
        Assert.Equal(("Swift", 650), (brands.GetRow(0).GetString("brand"), brands.GetRow(0).GetLong("mean")));

        var rows = search.AggregateEnumerable("bikes", new AggregationRequest().SortBy(SortedField.Asc("@price")).Cursor(2));
        Assert.Equal([400, 900, 1500], rows.Select(static row => row.GetLong("price")));
    }

    private static void Administer(SearchCommands search)
    {
        Assert.True(search.Alter("bikes", new Schema().AddTagField(new FieldName("$.Colors[*]", "color"))));
        Assert.True(search.AliasAdd("shop", "bikes"));
        Assert.Equal(["bike:2"], Keys(search.Search("shop", new Query("@color:{green}"))));
        var info = search.Info("shop");
        Assert.Equal(("bikes", 3), (info.IndexName, info.NumDocs));
        Assert.Equal(["title", "brand", "price", "size", "color"], info.Attributes.Select(static field => field["attribute"].ToString()));
        Assert.True(search.DropIndex("bikes", dd: true));
        Assert.DoesNotContain("bikes", search._List().Select(static name => name.ToString()));
    }

    private static IEnumerable<string> Keys(SearchResult result) => result.Documents.Select(static document => document.Id);

    private sealed record Bike(string Title, string Brand, int Price, string[] Colors, float[] Size);
}
