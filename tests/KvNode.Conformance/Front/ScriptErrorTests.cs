using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>A script counts, and then returns an error that a shard could have given. It runs once, and its client gets that error.</summary>
[Collection<SharedShards>]
public sealed class ScriptErrorTests
{
    private const string Script = "redis.call('incr', KEYS[1]) return {err = ARGV[1]}";

    private static readonly string[] Errors =
    [
        "MOVED to the archive", "MOVED 99999 x", "MOVED 1 127.0.0.1:1", "AGAIN", "ANCHORED The shard at the end", "NOSCRIPT No matching script. Please use EVAL.",
        "FROMSCRIPT MOVED 1 a:1", "EXECABORT now", "CROSSSLOT too", "NOPERM today", "UNKNOWN user", "ERR plain",
        "CLUSTERDOWN The cluster is down: not really", "TRYAGAIN The leader changed its mind", "LOADING the truck",
    ];

    private readonly ShardSet _shards;

    public ScriptErrorTests(FrontFixture fixture)
    {
        _shards = fixture.Shards;
        fixture.Reset();
    }

    [Theory]
    [InlineData("a", 2)]
    [InlineData("c", 3)]
    public void AScriptRunsOnceWhateverItsError(string key, int protocol) => RunEach(_shards.Front(protocol: protocol), key);

    [Fact]
    public void TheErrorsOfFunctionsAndOfScriptsThatOnlyReadArriveUnchanged()
    {
        var front = _shards.Front();
        Assert.Equal("errors", front.Call("FUNCTION", "LOAD", "#!lua name=errors\nredis.register_function('fail', function(_, args) return {err = args[1]} end)").Text);
        foreach (var error in Errors)
        {
            AssertError(error, front.Call("FCALL", "fail", 1, "a", error));
            AssertError(error, front.Call("EVAL_RO", "return {err = ARGV[1]}", 1, "a", error));
            AssertError(error, front.Call("EVAL", "#!lua flags=no-writes\nreturn {err = ARGV[1]}", 1, "a", error));
            AssertError(error, _shards.Data(2).Call("EVAL", Script, 1, "a", error));
        }

        front.Expect("FUNCTION DELETE errors", "+OK");
    }

    private static void RunEach(RespClient front, string key)
    {
        var name = front.Call("SCRIPT", "LOAD", Script).Text;
        foreach (var error in Errors)
        {
            _ = front.Call("DEL", key);
            AssertError(error, front.Call("EVAL", Script, 1, key, error));
            AssertError(error, front.Call("EVALSHA", name, 1, key, error));
            Assert.StartsWith(error, front.Call("EVAL", Script.Replace("return {err = ARGV[1]}", "error({err = ARGV[1]})", StringComparison.Ordinal), 1, key, error).Text, StringComparison.Ordinal);

            front.Send("EVAL", Script, 1, key, error);
            front.Send("INCR", key);
            front.Flush();
            AssertError(error, front.Read());
            Assert.Equal(5, front.Read().Integer);

            front.Expect("MULTI", "+OK");
            _ = front.Call("EVAL", Script, 1, key, error);
            AssertError(error, front.Call("EXEC")[0]);
            front.Expect($"GET {key}", "'6'");
        }
    }

    private static void AssertError(string expected, RespValue reply) => Assert.Equal((true, expected), (reply.IsError, reply.Text));
}
