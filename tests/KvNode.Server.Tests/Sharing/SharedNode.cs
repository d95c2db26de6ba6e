using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>A node with an administrator and an application's client. A line is a pipeline, with <c> ; </c> between its commands.</summary>
internal sealed class SharedNode : IDisposable
{
    public const string NoKey = "-NOPERM No permissions to access a key";
    public const string NoDatabase = "-NOPERM No permissions to access database";
    public const string Call = "`return redis.pcall(unpack(ARGV))` 0";

    private readonly List<LoneNode.LoneClient> _clients = [];

    public SharedNode(bool readsLocally = true)
    {
        Node = new LoneNode(readsLocally);
        Admin = Connect();
        App = Connect();
    }

    public LoneNode Node { get; }

    public LoneNode.LoneClient Admin { get; }

    public LoneNode.LoneClient App { get; }

    public static string Ask(LoneNode.LoneClient client, string pipeline) => Ask(client, [.. pipeline.Split(" ; ").Select(Words)]);

    public static string Ask(LoneNode.LoneClient client, string[][] commands) =>
        Show(Wire.ToJson($"*{commands.Length}\r\n{client.Ask([.. commands.Select(static words => CopyNode.Encode(words))])}"))[1..^1];

    public LoneNode.LoneClient Connect()
    {
        _clients.Add(Node.Connect());
        _clients[^1].KeptBytes = int.MaxValue;
        return _clients[^1];
    }

    public string AsAdmin(string pipeline) => Ask(Admin, pipeline);

    public string AsApp(string pipeline) => Ask(App, pipeline);

    /// <summary>Makes the application's client the user <c>app</c>, with these rules.</summary>
    public void LogIn(string rules)
    {
        Assert.Equal("OK", AsAdmin($"ACL SETUSER app reset on nopass +@all -@admin {rules}"));
        Assert.Equal("OK", AsApp("AUTH app x"));
    }

    public void Dispose()
    {
        _clients.ForEach(static client => client.Dispose());
        Node.Dispose();
    }
}
