namespace KvNode.Server.Tests;

/// <summary>Commands are divided by bars, and the lines of replies by blanks.</summary>
internal static class Shorthand
{
    public static byte[][] Pipeline(string commands) =>
        [.. commands.Split('|').Select(static command => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw)];

    /// <summary>The lines of replies, without the lengths of strings.</summary>
    public static string Words(string replies) =>
        string.Join(' ', replies.Split("\r\n", StringSplitOptions.RemoveEmptyEntries).Where(static line => line[0] != '$' || line == "$-1"));

    /// <summary>It needs no right but those for these commands.</summary>
    public static string Run(this LoneNode.LoneClient client, string commands) => Words(client.Say(Pipeline(commands)));
}
