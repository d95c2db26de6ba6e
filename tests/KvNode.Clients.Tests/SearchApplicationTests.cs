using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>Libraries of JavaScript and Python that need JSON and search.</summary>
public sealed class SearchApplicationTests : IDisposable
{
    private readonly TempDirectory _directory = new("search");
    private readonly List<ChildProcess> _programs = [];

    public void Dispose()
    {
        _programs.ForEach(static program => program.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public Task LangGraphLangChainAndRedisOmFindTheirDocumentsAfterAFailover()
    {
        Libraries.RequireInstalled();
        return RunThroughFailoverAsync(("node", "langgraph.js"), ("node", "langchain.js"), ("node", "redis-om.js"));
    }

    [Fact]
    public Task RedisVlAndRedisOmForPythonFindTheirDocumentsAfterAFailover() => RunThroughFailoverAsync(
        (Tool.OfVariable("REDISVL_PYTHON", "Python with RedisVL"), "redis_vl.py"),
        (Tool.OfVariable("REDIS_OM_PYTHON", "Python with Redis OM"), "redis_om_models.py"));

    [Fact]
    public Task RedisVlsHybridQueriesAndCacheWorkInThreeLanguages() =>
        RunThroughFailoverAsync((Tool.OfVariable("REDISVL_PYTHON", "Python with RedisVL"), "redis_vl_languages.py"));

    [Fact]
    public void LangGraphsCheckpointerPassesItsValidationSuite()
    {
        Libraries.RequireInstalled();
        using var node = Nodes.Start(_directory.Path);
        using var program = Libraries.Run(0, "node", "langgraph-validation.js", $"{node.Port}");
        RequireSuccess(program);
    }

    private static void RequireSuccess(ChildProcess program) => Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);

    private async Task RunThroughFailoverAsync(params (string Interpreter, string Script)[] applications)
    {
        using var cluster = new ClusterOfThree(_directory.Path, "--leader-wait", "60000");
        var documents = Soak.IsOn ? "100000" : "1500";
        _programs.AddRange(applications.Select(application => Libraries.Run(0, application.Interpreter, application.Script, $"{cluster.Ports[1]}", documents)));
        await Libraries.WaitUntilReadyAsync(_programs);
        cluster.KillLeader();
        Assert.All(_programs, RequireSuccess);
    }
}
