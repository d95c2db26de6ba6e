using KvNode.Testing;
using Redis.OM;
using Redis.OM.Modeling;
using Redis.OM.Searching;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Redis OM for .NET, which turns LINQ into FT.SEARCH and FT.AGGREGATE.</summary>
public sealed class RedisOmTests : IDisposable
{
    private readonly TempDirectory _directory = new("om");
    private readonly NodeProcess _node;
    private readonly ConnectionMultiplexer _redis;
    private readonly RedisConnectionProvider _provider;

    public RedisOmTests()
    {
        _node = Nodes.Start(_directory.Path);
        var patienceMs = (int)Nodes.Patience.TotalMilliseconds;

        // This version of the library parses only RESP2.
        _redis = ConnectionMultiplexer.Connect($"127.0.0.1:{_node.Port},protocol=resp2,connectTimeout={patienceMs},syncTimeout={patienceMs}");
        _provider = new RedisConnectionProvider(_redis);
    }

    private IRedisCollection<Person> People => _provider.RedisCollection<Person>(chunkSize: 2);

    public void Dispose()
    {
        _redis.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void QueriesFindTheirObjects() => Use(_redis, meanwhile: static find => find());

    [Fact]
    public void ChangesOfTheLibrarysScriptsReachTheIndex()
    {
        Fill(_provider);
        var people = People;
        var ada = people.First(person => person.Name == "Ada");
        ada.Age = 37;
        ada.Skills = ["chess"];
        people.Save();
        people.Delete(people.FindById("Alan")!);
        Assert.Equal(["Ada"], Names(People.Where(person => person.Age == 37 && person.Skills.Contains("chess"))));
        Assert.Empty(Names(People.Where(person => person.Skills.Contains("math"))));
    }

    [Fact]
    public void AggregationsGroupAndCompute()
    {
        Fill(_provider);
        var people = _provider.AggregationSet<Person>(chunkSize: 2);
        Assert.Equal(54, people.Average(row => row.RecordShell!.Age));
        Assert.Equal(2, people.CountDistinct(row => row.RecordShell!.City));
        var cities = people.GroupBy(row => row.RecordShell!.City).Sum(row => row.RecordShell!.Age).OrderBy(row => row["Age_SUM"]).ToList();
        Assert.Equal(["London 77", "New York 85"], cities.Select(static row => $"{row["City"]} {row["Age_SUM"]}"));
        var months = people.Apply(row => row.RecordShell!.Age * 12, "Months").OrderBy(row => row["Months"]).ToList();
        Assert.Equal([432, 492, 1020], months.Select(static row => (int)row["Months"]));
        var oldest = people.LoadAll().Filter(row => row.RecordShell!.Age > 50).ToList();
        Assert.Equal("Grace", Assert.Single(oldest).Hydrate().Name);
    }

    [Fact]
    public void TheLibraryKnowsWhetherItsIndexExists()
    {
        var connection = _provider.Connection;
        Assert.False(connection.DropIndex(typeof(Person)));
        Fill(_provider);
        Assert.False(connection.CreateIndex(typeof(Person)));
        Assert.Equal("3", connection.GetIndexInfo(typeof(Person))!.NumDocs);
        Assert.True(connection.DropIndexAndAssociatedRecords(typeof(Person)));
        Assert.Null(People.FindById("Ada"));
    }

    /// <param name="meanwhile">Calls the queries at least once.</param>
    internal static void Use(ConnectionMultiplexer redis, Action<Action> meanwhile)
    {
        var provider = new RedisConnectionProvider(redis);
        Fill(provider);
        meanwhile(() => Find(provider.RedisCollection<Person>(chunkSize: 2)));
    }

    private static void Find(IRedisCollection<Person> people)
    {
        Assert.Equal(["Grace"], Names(people.Where(person => person.Age > 36 && person.City != "London")));
        Assert.Equal(["Ada", "Grace"], Names(people.Where(person => person.Age <= 36 || person.City == "New York")));
        Assert.Equal(["Ada", "Alan"], Names(people.Where(person => person.Skills.Contains("math"))));
        Assert.Equal(["Alan", "Grace"], Names(people.Where(person => person.About.Contains("run"))));
        Assert.Equal(["Ada"], Names(people.Where(person => person.About == "long programs")));
        Assert.Equal(["Grace"], Names(people.GeoFilter(person => person.Home, -74, 40.7, 50, GeoLocDistanceUnit.Kilometers)));
        Assert.Equal(["Grace", "Alan", "Ada"], people.OrderByDescending(person => person.Age).Select(person => person.Name).ToList());
        Assert.Equal(2, people.Count(person => person.City == "London"));
    }

    private static IEnumerable<string> Names(IEnumerable<Person> people) => people.Select(static person => person.Name).Order();

    private static void Fill(RedisConnectionProvider provider)
    {
        Assert.True(provider.Connection.CreateIndex(typeof(Person)));
        var people = provider.RedisCollection<Person>();
        people.Insert(new Person { Name = "Ada", Age = 36, City = "London", Skills = ["math"], About = "writes long programs", Home = new(-0.13, 51.51) });
        people.Insert(new Person { Name = "Alan", Age = 41, City = "London", Skills = ["math", "chess"], About = "likes running" });
        people.Insert(new Person { Name = "Grace", Age = 85, City = "New York", About = "runs programs all day long", Home = new(-73.97, 40.78) });
    }

    [Document(StorageType = StorageType.Json, Prefixes = ["colleague"])]
    public sealed class Person
    {
        [RedisIdField]
        [Indexed]
        public string Name { get; set; } = "";

        [Indexed(Sortable = true)]
        public int Age { get; set; }

        [Indexed]
        public string City { get; set; } = "";

        [Indexed]
        public List<string> Skills { get; set; } = [];

        [Searchable]
        public string About { get; set; } = "";

        [Indexed]
        public GeoLoc? Home { get; set; }
    }
}
