using System.Globalization;
using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Pipelines in the form of <see cref="Script"/>, and their replies on one line with blanks between them.</summary>
internal static class Dialogue
{
    /// <summary>Sends the commands, and reads nothing.</summary>
    /// <returns>Their number.</returns>
    public static int Post(this RespClient client, string script)
    {
        var commands = script.Split("; ");
        Array.ForEach(commands, command => client.Send(Script.Words(command)));
        client.Flush();
        return commands.Length;
    }

    public static string Next(this RespClient client, int count = 1) =>
        string.Join(' ', Enumerable.Range(0, count).Select(_ => client.Read().ToString())).Replace('"', '\'');

    public static string Ask(this RespClient client, string script) => client.Next(client.Post(script));

    public static void Expect(this RespClient client, string script, string replies) => AssertEqual(replies, client.Ask(script));

    public static void ExpectMatch(this RespClient client, string script, string pattern)
    {
        var replies = client.Ask(script);
        Assert.True(System.Text.RegularExpressions.Regex.IsMatch(replies, pattern, default, RedisServers.Patience), $"{script}\n wanted {pattern}\n found  {replies}");
    }

    public static void ExpectNext(this RespClient client, params string[] values) => AssertEqual(string.Join(' ', values), client.Next(values.Length));

    public static void Until(this RespClient client, string script, string replies) =>
        RedisServers.Until(() => client.Ask(script) == replies, () => $"{script}: {client.Ask(script)}");

    /// <summary>A number of INFO.</summary>
    public static long Count(this RespClient client, string field) => long.Parse(
        client.Call("INFO", "everything").Text.Split("\r\n").Single(line => line.StartsWith($"{field}:", StringComparison.Ordinal)).AsSpan(field.Length + 1),
        CultureInfo.InvariantCulture);

    public static void UntilCount(this RespClient client, string field, long count) =>
        RedisServers.Until(() => client.Count(field) == count, () => $"{field} stays at {client.Count(field)}");

    /// <summary>Assert.Equal would show only a part of the lines.</summary>
    private static void AssertEqual(string wanted, string found) => Assert.True(wanted == found, $"\n wanted {wanted}\n found  {found}");
}
