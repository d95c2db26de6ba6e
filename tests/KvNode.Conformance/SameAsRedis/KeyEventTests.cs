using System.Globalization;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Subscribers hear of the same keyspace events as from redis-server, in the same order.</summary>
public sealed class KeyEventTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    // Of the value 1.
    private const string Dump = @"\x00\xc0\x01\x0a\x00\x26\x78\xe7\xb6\xd1\x01\x11\xfc";

    private static readonly string[] Scripts =
    [
        "SET a 1; SET a 2 EX 100; SET a 3 KEEPTTL; SET a 4; SETNX a 1; SETNX b 1; SETEX b 100 1; PSETEX b 100000 1; GETSET b 2; GETSET c 3; SET c 1 XX GET; SET d 1 XX; GETDEL c; GETDEL c; SET p 1 PXAT 1; GET p",
        "MSET a 1 b 2 a 3; MSET a 1 b 2 c 3 d 4 b 5 c 6 c 7 a 8 e 9 a 1 e 2; DEL c d e; MSETNX a 1 c 2; MSETNX c 1 d 2; APPEND a x; APPEND n x; APPEND n ''; SETRANGE a 1 xx; SETRANGE a 9 ''; SETRANGE z 0 ''; INCR i; DECR i; INCRBY i 5; DECRBY i 5; INCRBYFLOAT i 1.5; INCR a",
        "GETEX a; SET a 1; GETEX a EX 100; GETEX a; GETEX a PERSIST; GETEX a PERSIST; GETEX a EXAT 1; EXISTS a; GETEX a EX 10; SET a 1 PX 90000; SET a 2 PX 100000; SET keepttl 1 EX 90; SET a keepttl EX 90",
        "SETBIT b 3 1; SETBIT b 3 1; SETBIT b 100 0; BITFIELD b SET u8 0 5; BITFIELD b GET u8 0; BITFIELD b SET u8 0 5; BITFIELD b OVERFLOW FAIL INCRBY u2 0 9; BITOP NOT c b; BITOP NOT c x; BITOP AND c x; BITOP AND c b b; PFADD h a; PFADD h a; PFADD h; PFADD i; PFMERGE j h i; PFMERGE j",
        "SET a 1; DEL a b; MSET a 1 b 2; DEL a b a; SET a 1; UNLINK a; SET a 1; EXPIRE a 100; EXPIRE a 100 NX; PERSIST a; PERSIST a; EXPIRE a -1; SET a 1; EXPIREAT a 1; SET a 1; PEXPIRE a 100000; PEXPIREAT a 99999999999999; EXPIRE x 1",
        "SET a 1; RENAME a b; SET a 2; RENAME a b; RENAME b b; RENAMENX b c; SET b 1; RENAMENX c b; COPY b d; COPY b d REPLACE; COPY b d; COPY b e DB 3; MOVE b 3; MOVE b 3; SET b 1; MOVE b 3; SWAPDB 0 3; FLUSHDB; SET a 1; FLUSHALL; SELECT 3; SET a 1 EX 100; MOVE a 0",
        "HSET h f v; HSET h f v; HSET h f w g x; HMSET h f 1; HSETNX h f 2; HSETNX h n 2; HINCRBY h f 1; HINCRBYFLOAT h f 1.5; HDEL h nope; HDEL h f g; HDEL h n; HDEL h n; HSET h a 1; EXPIRE h 100; HSET h b 1; DEL h; SET s v; HSET s f v; LPUSH s 1",
        "LPUSH l a b; RPUSH l c; LPUSHX l d; RPUSHX l e; LPUSHX n x; LINSERT l BEFORE a z; LINSERT l BEFORE nope z; LSET l 0 q; LREM l 0 q; LREM l 0 nope; LTRIM l 0 100; LTRIM l 1 2; LPOP l; RPOP l; LPOP l; RPUSH l a b c; LPOP l 2; RPOP l 0; RPOP l 5; RPUSH l a; LTRIM l 5 9; LTRIM l 1 1; RPUSH l a; LREM l 0 a",
        "RPUSH l a b; LMOVE l m LEFT RIGHT; LMOVE l m RIGHT LEFT; LMOVE m m LEFT RIGHT; RPOPLPUSH m m; RPOPLPUSH m l; RPOPLPUSH m m; RPOPLPUSH m l; RPUSH l c d; LMPOP 2 n l LEFT COUNT 2; LMPOP 1 l RIGHT COUNT 9; RPUSH l a b c; BLPOP n l 1; BRPOP l 1; BLMOVE l m LEFT LEFT 1; BLMPOP 1 2 l m LEFT; RPUSH l a; BRPOPLPUSH l l 1",
        "RPUSH l 3 1 2; SORT l; SORT l STORE m; SORT l STORE m; SORT n STORE m; SORT n STORE m; SORT l STORE l; RPUSH right 1 2; LMPOP 1 right LEFT",
        "SADD s a b; SADD s a; SADD s c; SREM s nope; SREM s a; SMOVE s t b; SMOVE s t nope; SMOVE s s c; SMOVE s t c; SADD s a; SPOP s; SADD s a b; SPOP s 9; SPOP s; SADD s a; SPOP s 0; SREM s a; SADD s c; SMOVE s t c",
        "SADD a 1 2 3; SADD b 2 3; SINTERSTORE c a b; SUNIONSTORE c a b; SDIFFSTORE c a b; SDIFFSTORE c b a; SINTERSTORE c a x; SUNIONSTORE a x; SUNIONSTORE d x y; SINTERSTORE e a b",
        "ZADD z 1 a 2 b; ZADD z 1 a; ZADD z CH 3 a; ZADD z XX 5 nope; ZADD z INCR 1 a; ZADD z NX INCR 1 a; ZINCRBY z 1 a; ZINCRBY z 0 a; ZREM z nope; ZREM z a; ZREM z b; ZADD z 1 incr 2 b 3 c 4 d 5 e 6 f; ZPOPMIN z; ZPOPMAX z; ZPOPMIN z 0; ZREMRANGEBYSCORE z 2 2; ZREMRANGEBYRANK z 0 0; ZREMRANGEBYLEX z [d [d; ZREMRANGEBYSCORE z 90 99; ZREMRANGEBYRANK z 0 -1; ZADD z 1 a; ZPOPMAX z 5",
        "ZADD a 1 x 2 y; ZADD b 1 y; ZUNIONSTORE c 2 a b; ZINTERSTORE c 2 a b; ZDIFFSTORE c 2 a b; ZDIFFSTORE c 2 b a; ZRANGESTORE d a 0 -1; ZRANGESTORE d a 9 9; ZRANGESTORE d a 9 9; ZMPOP 2 n a MIN; ZMPOP 1 a MAX COUNT 9; ZUNIONSTORE b 1 b; ZUNIONSTORE q 1 nope",
        "GEOADD g 1 2 a; GEOADD g 1 2 a; GEOADD g 1 3 a; GEOADD g CH 5 5 b; GEOSEARCHSTORE h g FROMMEMBER a BYRADIUS 1 m; GEOSEARCHSTORE h g FROMLONLAT 80 80 BYRADIUS 1 m; GEORADIUS g 1 3 1 km STORE h; GEORADIUS g 80 80 1 m STORE h; GEORADIUSBYMEMBER g a 1 km STOREDIST h",
        "XADD s 1-1 a 1; XADD s NOMKSTREAM 2-1 a 1; XADD q NOMKSTREAM 2-1 a 1; XADD s MAXLEN 2 3-1 a 1; XADD s MAXLEN 9 4-1 a 1; XADD s MAXLEN 0 5-1 a 1; XADD s 6-1 a 1; XADD s 7-1 a 1; XDEL s 6-1; XDEL s 6-1; XTRIM s MAXLEN 5; XTRIM s MAXLEN 0; XSETID s 9-9; XADD s MINID 99 10-1 a 1",
        "XADD s 9000000000000 a 1; XADD s IDMP p m * a 1; XADD s IDMP p m MAXLEN 0 * a 1; XADD s IDMP p n MAXLEN 2 * a 1; XCFGSET s IDMP-MAXSIZE 5; XIDMPRECORD s p m 9000000000000-2",
        "XGROUP CREATE s g $ MKSTREAM; XGROUP CREATE s h 0; XGROUP SETID s g 0; XGROUP CREATECONSUMER s g c; XGROUP CREATECONSUMER s g c; XGROUP DELCONSUMER s g nope; XGROUP DELCONSUMER s g c; XADD s 1-1 a 1; XADD s 2-1 a 1; XREADGROUP GROUP g c STREAMS s >; XREADGROUP GROUP g c STREAMS s >; XREADGROUP GROUP g d STREAMS s 0; XREADGROUP GROUP g e NOACK STREAMS s >; XCLAIM s g f 0 1-1; XCLAIM s g f 0 9-9; XAUTOCLAIM s g i 0 0; XACK s g 1-1; XGROUP DESTROY s g; XGROUP DESTROY s g",
        "MULTI; SET a 1; DEL a; LPUSH l 1; EXEC; EVAL return{redis.call('SET',KEYS[1],1),redis.call('DEL',KEYS[1]),redis.call('HSET','h','f','v')} 1 a; EVAL redis.call('SET',KEYS[1],1);return(nil)[1] 1 a; SELECT 5; SET a 1",
        $"RESTORE a 0 {Dump}; RESTORE a 0 {Dump}; RESTORE a 0 {Dump} REPLACE; RESTORE b 100000 {Dump}; RESTORE c 1 {Dump} ABSTTL; RESTORE b 1 {Dump} ABSTTL REPLACE; RESTORE d 0 x",
        "FUNCTION LOAD REPLACE #!lua\\x20name=events\\x0aredis.register_function('both',function(k)redis.call('SET',k[1],1)redis.call('DEL',k[1])end); FCALL both 1 a; FUNCTION DELETE events",
        "CONFIG SET notify-keyspace-events El; SET a 1; LPUSH l 1; DEL l; CONFIG SET notify-keyspace-events Kg; SET a 1; DEL a; CONFIG SET notify-keyspace-events g; SET a 1; DEL a; CONFIG SET notify-keyspace-events KEn; SET a 1; SET a 1",
        "CONFIG SET notify-keyspace-events Km; GET x; MGET x y; SET y 1; GET y; HGET x f; LLEN x; STRLEN x",
    ];

    [Fact]
    public void EventsEqualRedis()
    {
        var report = new StringBuilder();
        foreach (var script in Scripts)
        {
            // Since Redis 7.2 a consumer is made also when it gets nothing.
            var expected = Events(fixture.Server(script.StartsWith('X') ? Oracle.Redis8 : Oracle.Redis7).Port, script);
            var found = Events(fixture.Node.Port, script);
            _ = expected == found ? report : report.Append(CultureInfo.InvariantCulture, $"\n{script}\n redis {expected}\n node  {found}");
        }

        Assert.True(report.Length == 0, report.ToString());
    }

    public static TheoryData<string> Families { get; } = [.. Family.All.Where(static family => HasKeys(family)).Select(static family => family.Name)];

    /// <summary>A mark after each command shows which events are its own.</summary>
    [Theory]
    [MemberData(nameof(Families))]
    public void RandomCommandsHaveTheEventsOfRedis(string family) =>
        Seeds.Run($"{nameof(RandomCommandsHaveTheEventsOfRedis)}({family})", random =>
        {
            using var redis = new Listener(fixture.Server(Family.All.Single(one => one.Name == family).Oracles[0]).Port);
            using var node = new Listener(fixture.Node.Port);
            var forms = Family.All.Single(one => one.Name == family).Random;
            for (var i = 0; i < 60; i++)
            {
                var commands = Enumerable.Range(0, random.Next(1, 40)).Select(_ => Script.Fill(forms[random.Next(forms.Length)], random)).ToArray();
                var expected = redis.EventsOf(commands);
                var found = node.EventsOf(commands);
                var different = expected.Zip(found).FirstOrDefault(static pair => pair.First != pair.Second);
                Assert.True(expected.SequenceEqual(found), $"\n redis {different.First}\n node  {different.Second}\n after {string.Join("; ", commands)}");
            }
        });

    [Fact]
    public void TheSettingReadsAsInRedis()
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Redis.Connect();
        foreach (var text in (string[])["KEA", "KEAm", "Kn", "nKm", "m", "KEg", "Eg$lshzxetd", "Eg$lshzxe", "KEq", "x", ""])
        {
            Assert.Equal(redis.Text("CONFIG", "SET", "notify-keyspace-events", text), node.Text("CONFIG", "SET", "notify-keyspace-events", text));
            Assert.Equal(redis.Text("CONFIG", "GET", "notify-keyspace-events"), node.Text("CONFIG", "GET", "notify-keyspace-events"));
        }
    }

    /// <summary>Nobody reads or writes the keys meanwhile.</summary>
    [Fact]
    public void EachKeyThatExpiresIsToldOnceInTheOrderOfItsTime()
    {
        const int Keys = 3000;
        using var client = fixture.ConnectEmptied();
        using var subscriber = fixture.Node.Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", "Ex"));
        _ = subscriber.Call("SUBSCRIBE", "__keyevent@0__:expired");

        // All commands of a transaction have the same time, however long it takes.
        client.Send("MULTI");
        for (var i = 0; i < Keys; i++)
        {
            // Many expire together, and more than one entry tells of. Some get another time.
            client.Send("SET", $"k{i}", "v", "PX", $"{1000 + (i % 3 * 100)}");
            client.Send("SET", $"later{i}", "v", "EX", "1000");
        }

        client.Send("PERSIST", "k0");
        client.Send("EXEC");
        client.Flush();
        for (var i = 0; i < (2 * Keys) + 3; i++)
        {
            _ = client.Read();
        }

        var told = Enumerable.Range(0, Keys - 1).Select(_ => int.Parse(subscriber.Read()[2].Text[1..], CultureInfo.InvariantCulture)).ToArray();
        Assert.Equal(Enumerable.Range(1, Keys - 1), told.Order());
        Assert.Equal(told.Select(static key => key % 3).Order(), told.Select(static key => key % 3));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", ""));
    }

    private static string Events(int port, string script)
    {
        using var subscriber = new RespClient(port);
        using var client = new RespClient(port);
        Assert.Equal("+OK", client.Text("FLUSHALL"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", "KEAn"));
        WaitForExpired(subscriber, client);
        _ = subscriber.Call("PSUBSCRIBE", "*");
        _ = Script.Run(port, script);
        _ = client.Call("PUBLISH", "end", "");
        var events = new StringBuilder();
        while (subscriber.Read() is var message && message[2].Text != "end")
        {
            _ = events.Append(CultureInfo.InvariantCulture, $" {message[2].Text.Replace("__key", "", StringComparison.Ordinal)}={message[3].Text}");
        }

        Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", ""));
        return events.ToString();
    }

    /// <summary>A node tells of the keys in its write buffer once that is on disk.</summary>
    private static void WaitForExpired(RespClient subscriber, RespClient client)
    {
        _ = subscriber.Call("SUBSCRIBE", "__keyevent@0__:expired");
        Assert.Equal("+OK", client.Text("SET", "first", "1", "PX", "1"));
        Assert.Equal("first", subscriber.Read()[2].Text);
        _ = subscriber.Call("UNSUBSCRIBE");
    }

    /// <summary>The others change settings and users, which ends connections.</summary>
    private static bool HasKeys(Family family) =>
        family != ConnectionFamily.Family && family != MessageFamily.Family && family != OperationsFamily.Family && family != UserFamily.Family;

    /// <summary>One connection sends commands to an emptied server, another hears of their events.</summary>
    private sealed class Listener : IDisposable
    {
        private readonly RespClient _client;
        private readonly RespClient _subscriber;

        public Listener(int port)
        {
            _client = new RespClient(port);
            _subscriber = new RespClient(port);
            Assert.Equal("+OK", _client.Text("FLUSHALL"));

            // Redis finds expired keys at random.
            Assert.Equal("+OK", _client.Text("CONFIG", "SET", "notify-keyspace-events", "Eg$lshztdn"));
            _ = _subscriber.Call("PSUBSCRIBE", "*");
        }

        /// <summary>The events of each command, and the command. A transaction has all its events before its commands.</summary>
        public List<string> EventsOf(string[] commands)
        {
            foreach (var command in commands)
            {
                _client.Send(Script.Words(command));
                _client.Send("PUBLISH", "mark", command);
            }

            // The last transaction may still be open.
            _client.Send("EXEC");
            _client.Send("PUBLISH", "mark", "end");
            _client.Flush();
            for (var i = 0; i < (2 * commands.Length) + 2; i++)
            {
                _ = _client.Read();
            }

            var events = new List<string>();
            while (events.Count == 0 || events[^1] != "end")
            {
                events.Add(NextEvents());
            }

            return events;
        }

        public void Dispose()
        {
            _ = _client.Call("CONFIG", "SET", "notify-keyspace-events", "");
            _client.Dispose();
            _subscriber.Dispose();
        }

        private string NextEvents()
        {
            var events = "";
            while (true)
            {
                var message = _subscriber.Read();
                if (message[2].Text == "mark")
                {
                    return events + message[3].Text;
                }

                events += $"{message[2].Text.Split(':')[1]}={message[3].Text} ";
            }
        }
    }
}
