using System.Net;
using System.Net.Sockets;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Users;
using KvNode.Protocol;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Testing;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Damaged bytes from other servers, from files and inside of commands are read, or refused in the documented way.</summary>
[Trait("Soak", "Parsers")]
public sealed class DamagedInputTests
{
    private const int Inputs = 100;

    [Fact]
    public void RepliesAreReadOrRefused() => Fuzz.Run(nameof(RepliesAreReadOrRefused), random =>
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var samples = Bytes("+OK\r\n-ERR no\r\n:12\r\n$-1\r\n*-1\r\n", "*2\r\n$1\r\n0\r\n*2\r\n$3\r\nkey\r\n$0\r\n\r\n", "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\nh\r\n:6379\r\n");
        Fuzz.Feed(random, samples, Inputs, Read, bytesMax: ProtocolLimits.ReplyBytesMax + (1L << 20));

        void Read(byte[] replies)
        {
            using var connection = Protocol.Client.RespClient.Connect(AddressOf(listener));
            using var server = Answer(listener, replies);
            _ = Assert.ThrowsAny<IOException>(void () =>
            {
                while (true)
                {
                    _ = connection.Read().Texts().ToArray();
                }
            });
        }
    });

    /// <summary>The reader checks nothing, so it must be able to read whatever the scanner lets through.</summary>
    [Fact]
    public void TheScannerAndTheReaderAgreeHoweverAReplyArrives() => Fuzz.Run(nameof(TheScannerAndTheReaderAgreeHoweverAReplyArrives), random =>
    {
        var samples = Bytes("+\r\n", "-ERR no\r\n", "$-1\r\n", "*3\r\n$3\r\nACK\r\n$1\r\n0\r\n$0\r\n\r\n", "*2\r\n*-1\r\n*2\r\n:1\r\n$4\r\na\r\nb\r\n");
        Fuzz.Feed(random, samples, 20 * Inputs, bytes =>
        {
            var length = Scan(bytes, step: bytes.Length);
            Assert.Equal(length, Scan(bytes, step: 1));
            Assert.True(length == 0 || length == ReplyReader.LengthOfFirst(bytes));
        });

        // 0: the reply is refused, or incomplete.
        static long Scan(byte[] bytes, int step)
        {
            var scanner = new ReplyScanner(bytesMax: 1000);
            scanner.Begin(1);
            try
            {
                for (var end = step; end > 0 && end <= bytes.Length; end += step)
                {
                    if (scanner.TryScan(new(bytes.AsMemory((int)scanner.Length..end)), out _))
                    {
                        return scanner.Length;
                    }
                }

                return 0;
            }
            catch (IOException)
            {
                return 0;
            }
        }
    });

    [Fact]
    public void TheStreamOfASourceIsReadOrRefused() => Fuzz.Run(nameof(TheStreamOfASourceIsReadOrRefused), random =>
    {
        using var directory = new TempDirectory("stream");
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        const string Keys = "REDIS0003\u00fe\0\0\u0001k\u0001v\u00ff";
        string[] commands = ["SELECT 1", "PING", "MULTI", "SET k v EX 10", "SETEX k 5 v", "EXEC", "PEXPIRE k 100", "REPLCONF GETACK *", "RESTORE k 5 x"];
        var writes = string.Concat(commands.Select(static command => Wire.Text(Wire.Encode(Bytes(command.Split(' '))).Raw)));
        var samples = Bytes(
            $"+CONTINUE id\r\n{writes}", $"+CONTINUE\r\n{string.Join("\r\n", commands)}\r\n",
            $"\n+FULLRESYNC id 7\r\n\n$17\r\n{Keys}{writes}", $"+FULLRESYNC id 0\r\n$EOF:mark\r\n{Keys}mark{writes}");
        Fuzz.Feed(random, samples, Inputs, bytes =>
        {
            using var line = new PsyncConnection(AddressOf(listener), directory.Path);
            using var source = Answer(listener, bytes);
            try
            {
                Follow(line);
            }
            catch (Exception e) when (e is IOException or RdbFormatException or SourceException)
            {
                // Each stream ends so.
            }
        });
    });

    [Fact]
    public void FilesOfSettingsAreReadOrRefused() => Fuzz.Run(nameof(FilesOfSettingsAreReadOrRefused), random =>
    {
        using var directory = new TempDirectory("settings");
        var path = directory.Sub("file");
        var flags = Bytes(
        [
            .. new CommandLine(static _ => null).Settings.Where(static setting => setting.Default.Length > 0).Select(static setting => $"{setting.Flag} {setting.Default}\n"),
            "# a comment\naddr [::1]:4920\naddr \"localhost:1\"\n--cluster-mode\nhttp=:80\n", "join a.example:1\nadvertise 10.0.0.1:2\ncluster-secret 0123456789abcdef\n",
            "skip-entry 12@3\nmax-value 1mb\nquery-buffer 2gb\n", "unix-socket s\nlog-dir l\nrequirepass p\nsync-http 127.0.0.1:1\ntls-cert c\ntls-key k\ntls-ca a\n",
        ]);
        Feed(flags, () => new CommandLine(static _ => null).Parse(["--config", path]));
        Feed(
            Bytes(
                """{"http_host":"::1","http_port":"80","database":1,"websockets":true,"strict":"false","default_root":"/GET/a","path_prefix":"/p"}""",
                """{"origins":["*","https://a.example:1"],"http_max_request_size":100,"threads":{"a":[1]}}""",
                """{"acl":[{"ip":"10.0.0.0/8","enabled":["GET"]},{"ip":"::1","http_basic_auth":"a:\u00e9","disabled":["*"]}]}"""),
            () => HttpSettingsFile.TryRead(path, out _) ?? (object)new CommandLine(static _ => null).Parse(["--http-config", path]));
        Feed(
            Bytes("user default on nopass ~* &* +@all\r\n\nuser a off >p <p %RW~k[a-z]* -@write +config|get (~x +get) +select|1\n", $"user b reset #{new string('0', 64)}\n"),
            ReadUsers);

        object? ReadUsers()
        {
            try
            {
                return AclFile.Read(path).Select(static user => user.Command).ToList();
            }
            catch (TextFileException)
            {
                return null;
            }
        }

        void Feed(byte[][] samples, Func<object?> read) => Fuzz.Feed(random, samples, Inputs, bytes =>
        {
            File.WriteAllBytes(path, bytes);
            _ = read();
        });
    });

    /// <summary>Some operands and values have a grammar of their own.</summary>
    [Fact]
    public void OperandsAreReadOrRefused() => Fuzz.Run(nameof(OperandsAreReadOrRefused), random =>
    {
        using var runner = new CommandRunner();
        var commands = Bytes(
            "ZADD z 1.5e3 a -inf b 0x10 c", "ZRANGE z (1 +inf BYSCORE LIMIT 0 2", "ZRANGEBYLEX z [a (c", "INCRBYFLOAT f 1.25e-2", "SET s 12 PX 100000",
            "XADD x MAXLEN ~ 10 5-* f v", "XRANGE x (1-1 9 COUNT 2", "BITFIELD b OVERFLOW SAT INCRBY i13 #2 100 GET u63 7", "BITPOS b 1 2 -1 BIT",
            "GEOADD g 13.36 38.11 p", "GEOSEARCH g FROMLONLAT 15 37 BYBOX 400 400 km ASC", "SORT z BY w*->f LIMIT 0 5 GET # ALPHA", "SCAN 0 MATCH [a-z]* COUNT 5");
        Fuzz.Feed(random, commands, 5 * Inputs, command => Assert.NotEmpty(runner.Run(Bytes(Wire.Text(command).Split(' ')))));

        _ = runner.Run("PFADD sparse a b c d e f g h");
        _ = runner.Run($"PFADD dense {string.Join(' ', Enumerable.Range(0, 3000))}");
        Fuzz.Feed(random, [TextOf("GET sparse"), TextOf("GET sparse"), TextOf("GET dense")], Inputs, value =>
        {
            _ = runner.Run([.. Bytes("SET", "h"), value]);
            Assert.All(["PFCOUNT h", "PFCOUNT h sparse", "PFMERGE m h", "PFADD h x y"], command => Assert.NotEmpty(runner.Run(command)));
        });

        _ = runner.Run(Bytes("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 'aaaaaaaaaaaaaaaaaaaaaaaa' end)"));
        Fuzz.Feed(random, [TextOf("FUNCTION DUMP")], Inputs, payload => Assert.NotEmpty(runner.Run([.. Bytes("FUNCTION", "RESTORE"), Sealed(payload), .. Bytes("FLUSH")])));

        byte[] TextOf(string command) => Wire.Bytes(Wire.ToJson(runner.Run(command)).ToString());
    });

    [Fact]
    public void MessagesOfAMirrorAreTakenOrRefused() => Fuzz.Run(nameof(MessagesOfAMirrorAreTakenOrRefused), random =>
    {
        using var directory = new TempDirectory("mirror");
        using var sender = new MirrorSite(directory.Sub("a"), "site-a");
        using var receiver = new MirrorSite(directory.Sub("b"), "site-b");
        MirrorSite.Join(sender, receiver, random.Next(2) == 0 ? MirrorDirection.Both : MirrorDirection.In);
        MirrorSite[] sites = [sender, receiver];
        string[] writes = ["SET m:s v PX 100000", "HSET m:h f v", "RPUSH m:l a 1", "ZADD m:z 1 a", "XADD m:x * f v", "SADD m:d 1", "DEL m:d"];
        Assert.All(sites, site => Assert.All(writes, write => site.Run(write.Split(' '))));
        Assert.All(sites, static site => SpinWait.SpinUntil(() => !site.Walk()));
        var good = sender.Message();
        for (var i = 0; i < 2 * Inputs; i++)
        {
            // The receiver takes only a message that begins where the last one has ended.
            var known = MirrorHeader.Parse(receiver.Message()[1])!.Known;
            byte[][] words = [good[0], (MirrorHeader.Parse(good[1])! with { From = known, To = known }).Text, .. good[2..]];
            var at = random.Next(3) == 0 ? 1 : random.Next(words.Length);
            Fuzz.Feed(random, [words[at]], 1, word =>
            {
                words[at] = at > 1 && at % MirrorMessage.Words == 1 ? Sealed(word) : word;
                if (MirrorHeader.Parse(words[1]) is null || receiver.LossIn(words) == MirrorLoss.None)
                {
                    Assert.NotEmpty(receiver.Run([Wire.Bytes("MIRROR.TAKE"), .. words]));
                }

                SpinWait.SpinUntil(() => !receiver.Walk());
                _ = receiver.Run(writes[random.Next(writes.Length)].Split(' '));
            });
        }
    });

    private static byte[][] Bytes(params string[] texts) => [.. texts.Select(Wire.Bytes)];

    /// <summary>Gives a damaged payload a right checksum, so that the damage reaches the reader of its value.</summary>
    private static byte[] Sealed(byte[] payload)
    {
        using var writer = new RespWriter();
        writer.Raw(payload.AsSpan(0, Math.Max(0, payload.Length - 10)));
        RdbPayload.Close(writer);
        return writer.Written.ToArray();
    }

    private static ServerAddress AddressOf(TcpListener listener) => new("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port);

    /// <summary>The next caller gets these bytes, and no more.</summary>
    private static Socket Answer(TcpListener listener, byte[] bytes)
    {
        var socket = listener.AcceptSocket();
        _ = socket.Send(bytes);
        socket.Shutdown(SocketShutdown.Send);
        return socket;
    }

    private static void Follow(PsyncConnection line)
    {
        var (isCopy, _, offset) = line.Follow("id", 0);
        if (isCopy)
        {
            var frame = new SourceFile(line);
            frame.Open();
            using var file = new RdbFile(line.Input, pieceBytes: 100, DataType.EncodingOf);
            file.Open();
            while (file.MoveNext())
            {
            }

            frame.Close();
        }

        using var stream = new SourceStream(line, offset, 0, new NoTarget(), static () => 0);
        stream.Run();
    }

    private sealed class NoTarget : IStreamTarget
    {
        public bool IsFull => false;

        public void Add(CommandSpec? spec, CommandArgs args, int database, long offset)
        {
            using var rewritten = new RespWriter();
            _ = RelativeTimes.TryReplaceInRestore(args, 0, rewritten);
        }

        public bool Commit(long offset, int database, bool waits) => true;
    }
}
