using KvNode.Commands;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary><c>cjson.decode_array_with_array_mt</c> came with cluster level 4.</summary>
public sealed class JsonArrayMarkTests
{
    private const string Body = "return type(cjson.decode_array_with_array_mt) .. cjson.encode(setmetatable({}, {__is_cjson_array = true}))";

    [Theory]
    [InlineData(ClusterLevel.Third, "$5\r\nnil{}\r\n")]
    [InlineData(ClusterLevel.Fourth, "$10\r\nfunction[]\r\n")]
    public void AScriptFollowsItsEntryAndALibraryItsLoad(int level, string reply)
    {
        using var directory = new TempDirectory("marks");
        using var node = new CopyNode(directory.Sub("node")) { Level = level };
        Assert.Equal(reply, node.Apply(CopyNode.Encode(["EVAL", Body, "0"])));
        _ = node.Apply(CopyNode.Encode(["FUNCTION", "LOAD", $"#!lua name=lib\nredis.register_function('f', function() {Body} end)"]));
        node.Level = ClusterLevel.Fourth;
        Assert.Equal(reply, node.Run("FCALL f 0"));
        node.Restart();
        Assert.Equal(reply, node.Run("FCALL f 0"));
    }
}
