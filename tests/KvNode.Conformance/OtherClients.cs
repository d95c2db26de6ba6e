using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A server notices a closed connection a moment later, so a test that counts clients first waits for that.</summary>
internal static class OtherClients
{
    public static void WaitUntilGone(RespClient witness)
    {
        var list = "";
        RedisServers.Until(() => (list = witness.Call("CLIENT", "LIST").Text).Count(static c => c == '\n') == 1, () => $"other clients stay listed:\n{list}");
    }
}
