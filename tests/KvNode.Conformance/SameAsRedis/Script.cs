using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Commands as one line of text.</summary>
/// <remarks>
/// <c>;</c> separates commands and blanks separate words. <c>''</c> is the empty word, and <c>\x20</c> is a byte. A command that
/// begins with <c>2&gt;</c> is sent on a second connection, after those before it were answered.
/// In the form of a random command, <c>{key}</c> and the other names of <see cref="RandomWords"/> stand for random words.
/// </remarks>
internal static class Script
{
    /// <summary>Runs a script on connections of its own.</summary>
    /// <returns>Everything that was answered, connection by connection.</returns>
    public static string Run(int port, string script, int protocol = 2)
    {
        var clients = new SortedDictionary<int, Connection>();
        var countsClients = script.Contains("CLIENT KILL", StringComparison.Ordinal);
        try
        {
            var last = 1;
            foreach (var command in script.Split(';', StringSplitOptions.TrimEntries))
            {
                var (number, text) = command is [>= '1' and <= '9', '>', ' ', ..] ? (command[0] - '0', command[3..]) : (1, command);
                if (number != last)
                {
                    clients.GetValueOrDefault(last)?.WaitForReplies();
                    last = number;
                }

                if (!clients.TryGetValue(number, out var client))
                {
                    clients.Add(number, client = new Connection(port, protocol, isAlone: clients.Count == 0 && countsClients));
                }

                client.Send(Words(text));
            }

            return string.Concat(clients.Values.Select(static client => client.End()));
        }
        finally
        {
            foreach (var client in clients.Values)
            {
                client.Dispose();
            }
        }
    }

    public static RespArgument[] Words(string command) =>
        [.. command.Split(' ').Select(static word => (RespArgument)(word == "''" ? [] : Bytes(word)))];

    /// <summary>A command, with random words where its form names them.</summary>
    public static string Fill(string form, Random random)
    {
        var text = new StringBuilder();
        var at = 0;
        while (form.IndexOf('{', at) is >= 0 and var open)
        {
            var close = form.IndexOf('}', open);
            _ = text.Append(form, at, open - at).Append(RandomWords.Next(form[(open + 1)..close], random));
            at = close + 1;
        }

        return text.Append(form, at, form.Length - at).ToString();
    }

    private static byte[] Bytes(string word)
    {
        var bytes = new List<byte>();
        for (var i = 0; i < word.Length; i++)
        {
            if (word.AsSpan(i).StartsWith("\\x", StringComparison.Ordinal))
            {
                bytes.Add(byte.Parse(word.AsSpan(i + 2, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture));
                i += 3;
            }
            else
            {
                bytes.Add((byte)word[i]);
            }
        }

        return [.. bytes];
    }

    private sealed class Connection : IDisposable
    {
        private readonly RespClient _client;
        private readonly StringBuilder _replies = new();
        private int _awaited;

        public Connection(int port, int protocol, bool isAlone)
        {
            _client = new RespClient(port);
            if (isAlone)
            {
                OtherClients.WaitUntilGone(_client);
            }

            if (protocol == 3)
            {
                Assert.Equal('%', _client.Call("HELLO", "3").Type);
            }
        }

        public void Send(RespArgument[] command)
        {
            _client.Send(command);
            _awaited++;
        }

        public void WaitForReplies()
        {
            _client.Flush();
            for (; _awaited > 0; _awaited--)
            {
                _ = _replies.Append(Encoding.Latin1.GetString(_client.ReadRaw()));
            }
        }

        public string End()
        {
            try
            {
                _client.Send("QUIT");
                _client.Flush();
            }
            catch (EndOfStreamException)
            {
                // The script ended with QUIT itself.
            }

            return _replies.Append(Encoding.Latin1.GetString(_client.ReadToEnd())).ToString();
        }

        public void Dispose() => _client.Dispose();
    }
}
