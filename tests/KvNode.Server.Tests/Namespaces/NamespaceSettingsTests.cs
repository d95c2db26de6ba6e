using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Server.Configuration;
using KvNode.Server.Options;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class NamespaceSettingsTests : IDisposable
{
    private const string Ok = "+OK\r\n";

    private readonly CommandRunner _runner = new();

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData("page:* cache:* cache:a* MaxMemory=2gb policy=ALLKEYS-LRU", "cache:* page:* maxmemory=2147483648 policy=allkeys-lru")]
    [InlineData("db=3 maxmemory=1kb", "db=3 maxmemory=1024 policy=noeviction")]
    [InlineData("*", "db=0")]
    [InlineData("db=15 a=b* maxmemory=0", "a=b* db=15")]
    public void ADefinitionIsStoredInOneFormAndAnEmptyOneRemovesIt(string given, string shown)
    {
        Assert.Equal(Ok, Set("Namespace-My-App", given));
        Assert.Equal(Ok, Set("script-steps", "5000"));
        Assert.Equal($"*2\r\n$16\r\nnamespace-my-app\r\n${shown.Length}\r\n{shown}\r\n", _runner.Run("CONFIG GET namespace-*"));
        Assert.Equal(Ok, Set("namespace-my-app", ""));
        Assert.Equal("*0\r\n", _runner.Run("CONFIG GET namespace-*"));
    }

    [Theory]
    [InlineData("namespace-a", "cache", "one * at its end")]
    [InlineData("namespace-a", "a?:*", "one * at its end")]
    [InlineData("namespace-a", "~a:*", "has no ~ before it")]
    [InlineData("namespace-a", "%RW~a:*", "has no ~ before it")]
    [InlineData("namespace-a", " ", "only blanks")]
    [InlineData("namespace-a", "a:* db=1,2", "db= needs the number of one database")]
    [InlineData("namespace-a", "db=16", "there is no database 16")]
    [InlineData("namespace-a", "db=1 db=2", "db= is given twice")]
    [InlineData("namespace-a", "a:* maxmemory=1.5gb", "maxmemory= needs a memory value")]
    [InlineData("namespace-a", "a:* maxmem=1gb", "the only options are")]
    [InlineData("namespace-a", "a:* policy=noeviction", "policy= needs maxmemory=")]
    [InlineData("namespace-a", "a:* maxmemory=1 policy=lru", "policy= must be one of")]
    [InlineData("namespace-a", "a:* maxmemory=1 policy=volatile-lfu", "by lru or by lfu")]
    [InlineData("namespace-a", "a:* maxmemory=600", "leaves nothing of maxmemory 1000")]
    [InlineData("namespace-a", "cache:a*", "belong to namespace 'cache'")]
    [InlineData("namespace-a", "a:* c*", "belong to namespace 'cache'")]
    [InlineData("namespace-a", "db=0", "belong to namespace 'cache'")]
    [InlineData("namespace-other", "a:*", "all remaining keys")]
    [InlineData("namespace-a_b", "a:*", "letters, digits and hyphens")]
    [InlineData("namespace-", "a:*", "letters, digits and hyphens")]
    [InlineData("maxmemory", "400", "leaves nothing of maxmemory 400")]
    [InlineData("maxmemory-policy", "allkeys-lfu", "by lru or by lfu")]
    public void AWrongDefinitionIsRefusedWithItsCauseAndChangesNothing(string name, string value, string cause)
    {
        Assert.Equal(Ok, Set("maxmemory", "1000", "namespace-cache", "cache:* maxmemory=400 policy=allkeys-lru"));
        var before = _runner.Run("CONFIG GET *");
        var reply = Set("script-steps", "5000", name, value);
        Assert.StartsWith($"-ERR CONFIG SET failed (possibly related to argument '{name}') - ", reply, StringComparison.Ordinal);
        Assert.Contains(cause, reply, StringComparison.Ordinal);
        Assert.Equal(before, _runner.Run("CONFIG GET *"));
    }

    [Fact]
    public void OneCommandMovesAPrefixAndOnlyItsResultMustBeSound()
    {
        Assert.Equal(Ok, Set("namespace-a", "x:* y:* maxmemory=999", "maxmemory", "1000"));
        Assert.Equal(Ok, Set("namespace-b", "y:* maxmemory=999", "namespace-a", "x:*"));
        Assert.Contains("duplicate parameter", Set("namespace-c", "c:*", "NAMESPACE-C", "d:*"), StringComparison.Ordinal);
    }

    [Fact]
    public void AClusterHasSixtyFourNamespacesFromLevelSevenOn()
    {
        _runner.Level = ClusterLevel.Sixth;
        Assert.Contains("it needs cluster level 7", Set("namespace-a", "a:*"), StringComparison.Ordinal);
        _runner.Level = ClusterLevel.Seventh;
        Assert.Equal(Ok, Set([.. Enumerable.Range(0, 64).SelectMany(static i => (string[])[$"namespace-n{i}", $"{i}:*"])]));
        Assert.Contains("at most 64 namespaces", Set("namespace-a", "a:*"), StringComparison.Ordinal);
        Assert.Equal(Ok, Set("namespace-a", "a:*", "namespace-n0", ""));
    }

    [Fact]
    public void FlagsAndTheChartsVariablesDefineNamespaces()
    {
        const string Variable = "KVNODE_NAMESPACE_MY_CACHE";
        var line = new CommandLine(static name => name == Variable ? "cache:* maxmemory=1kb" : null) { Variables = [Variable] };
        var values = Assert.IsType<Invocation.RunNode>(line.Parse(["--namespace-jobs", "db=20"])).Options.Wanted.Values;
        Assert.Equal(("cache:* maxmemory=1024 policy=noeviction", "db=20"), (values["namespace-my-cache"], values["namespace-jobs"]));
        Assert.Empty(line.UnknownVariables([Variable]));
        Assert.Contains("cannot overlap", Assert.IsType<Invocation.Refuse>(line.Parse(["--namespace-all", "db=0"])).Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("noeviction", "namespace-jobs", "", "")]
    [InlineData("volatile-lru", "namespace-jobs", "", "namespace-jobs")]
    [InlineData("allkeys-lru", "namespace-more", "more:*", "")]
    [InlineData("allkeys-lru", "namespace-more", "jobs:more:*", "maxmemory-policy namespace-more")]
    public void ALineThatIsForgottenOrContradictsTheClusterExposesNoKeys(string policy, string name, string text, string refused)
    {
        var settings = RowOf("maxmemory").Change(ClusterSettings.Default, "1gb").Changed!;
        settings = RowOf("namespace-jobs").Change(settings, "jobs:* maxmemory=1mb").Changed!;
        var names = new NamespaceLines(_runner.Store.Store, NullLogger.Instance)
            .FindRefused(settings, [(RowOf("maxmemory-policy"), policy), (RowOf(name), text), (RowOf("script-steps"), "5000")], WantedSettings.None.Typed);
        Assert.Equal(refused, string.Join(' ', names.Order(StringComparer.Ordinal)));
    }

    /// <summary>A single node of an older release takes its lines before its level has risen.</summary>
    [Fact]
    public void APolicyNeverComesWithoutTheNamespaceBesideIt() => Assert.Equal(
        2, NamespaceLines.FindDue([(RowOf("maxmemory-policy"), "allkeys-lru"), (RowOf("namespace-jobs"), "db=1 maxmemory=1mb")], ClusterLevel.Sixth).Count);

    private static ClusterSetting RowOf(string name) => ClusterSettings.Find(Wire.Bytes(name))!;

    private string Set(params string[] words) => _runner.Run([.. ((string[])["CONFIG", "SET", .. words]).Select(Wire.Bytes)]);
}
