using System.Text;
using KvNode.Conformance.Codis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A managed service or another kind of server, on loopback. A real server holds the keys, and answers whatever the service has no words of its own for.</summary>
internal sealed class ImitatedService : IDisposable
{
    /// <summary>As an answer: the service closes the connection.</summary>
    public const string HangUp = "hang up";

    private readonly FakeTarget _front;

    // The front has a thread for each connection.
    private readonly ThreadLocal<RespClient> _backs;

    /// <param name="answer">Gets a command with its name in upper case. Null: the real server answers.</param>
    public ImitatedService(int port, Func<ImitatedService, string[], string?> answer)
    {
        _backs = new(() => new RespClient(port, RedisServers.Patience), trackAllValues: true);
        _front = new FakeTarget(words => answer(this, [words[0].ToUpperInvariant(), .. words[1..]]) switch
        {
            HangUp => null,
            null => Forward(words),
            var own => own + "\r\n",
        }).Start();
    }

    public string Address => $"127.0.0.1:{_front.Port}";

    public string[][] Commands => _front.Commands;

    public static ImitatedService Of(string name, int port) => new(port, name switch
    {
        "ElastiCache Serverless" => Serverless,
        "Upstash" => Upstash,
        "Alibaba" => Alibaba,
        "Kvrocks" => Kvrocks,
        _ => Proxy,
    });

    public void Dispose()
    {
        _front.Dispose();
        foreach (var back in _backs.Values)
        {
            back.Dispose();
        }

        _backs.Dispose();
    }

    private static string Bulk(string text) => $"${text.Length}\r\n{text}";

    private static string Unknown(string[] words) => $"-ERR unknown command '{words[0]}', with args beginning with: {string.Concat(words[1..].Select(static word => $"'{word}' "))}";

    /// <summary>A Redis Cluster of one master, whose INFO has a few lines only.</summary>
    private static string? Serverless(ImitatedService service, string[] words) => words switch
    {
        ["INFO"] => Bulk("# Server\r\nredis_version:7.1\r\nredis_mode:cluster\r\n\r\n# Replication\r\nrole:master\r\n\r\n# Cluster\r\ncluster_enabled:1\r\n"),
        ["INFO", _] => Bulk(""),
        ["CLUSTER", "SLOTS"] => $"*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n$9\r\n127.0.0.1\r\n:{service._front.Port}\r\n{Bulk(new string('a', 40))}",
        ["SELECT", not "0"] => "-ERR SELECT is not allowed in cluster mode",
        ["PSYNC" or "SYNC" or "REPLCONF" or "MEMORY" or "FUNCTION" or "CONFIG" or "KEYS", ..] => Unknown(words),
        _ => null,
    };

    private static string? Upstash(ImitatedService service, string[] words) => words switch
    {
        ["INFO", ..] => Bulk("# Server\r\nupstash_version:1.14.0\r\nredis_version:6.2.6\r\n"),
        ["SELECT", not "0" and var database] => $"-ERR Only 0th database is supported! Selected DB: {database}",
        ["PSYNC" or "SYNC" or "REPLCONF" or "MEMORY" or "FUNCTION" or "CLUSTER" or "DUMP" or "PEXPIRETIME" or "HPEXPIRETIME", ..] =>
            $"-ERR Command is not available: '{words[0]}'. See https://upstash.com/docs/redis/overall/rediscompatibility for details",
        _ => null,
    };

    private static string? Alibaba(ImitatedService service, string[] words) =>
        words[0] is "PSYNC" or "SYNC" or "REPLCONF" or "CONFIG" ? $"-ERR command '{words[0]}' not support for your account" : null;

    /// <summary>It counts keys only on request, has its own PSYNC, and takes any number for its one database.</summary>
    private static string? Kvrocks(ImitatedService service, string[] words) => words switch
    {
        ["INFO", ..] => Bulk("# Server\r\nkvrocks_version:2.12.0\r\nredis_version:4.0.0\r\n\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n"
            + "# Keyspace\r\n# Last DBSIZE SCAN time: never\r\ndb0:keys=0,expires=0,avg_ttl=0,expired=0\r\nsequence:312\r\n"),
        ["DBSIZE"] => ":0",
        ["SELECT", _] => "+OK",
        ["REPLCONF", ..] => "-ERR unknown option",
        ["PSYNC", ..] => "-ERR value is not an unsigned long long or out of range",
        _ => null,
    };

    private static string? Proxy(ImitatedService service, string[] words) => words[0] is "PSYNC" or "REPLCONF" ? HangUp : null;

    private string Forward(string[] words)
    {
        var back = _backs.Value!;
        back.Send([.. words.Select(static word => (RespArgument)Encoding.Latin1.GetBytes(word))]);
        back.Flush();
        return Encoding.Latin1.GetString(back.ReadRaw());
    }
}
