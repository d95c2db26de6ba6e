using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Transfer.Sync.Tools;

/// <summary>
/// <c>kvnode compare A B</c>: finds the keys that differ between two running servers, KvNode or Redis, and says them, one a line. It asks
/// in pages, so its memory does not grow with the servers.
/// </summary>
/// <remarks>The servers may be in use. So a key that differs is looked at again a few times before it is said.</remarks>
internal sealed class CompareTool(RespClient first, RespClient second, TextWriter output)
{
    private const int PageKeys = 200;
    private const int EntriesAtOnce = 1000;
    private const int Looks = 5;
    private const int PauseMilliseconds = 200;

    // Servers that differ in more keys are not only late.
    private const int DoubtsMax = 1000;

    // Redis before 7.0 says how long a key will live, and the servers are asked one after the other.
    private const long TimeToleranceMs = 2000;

    private readonly bool _knowsMoments = !first.Ask("PEXPIRETIME", "x").IsError && !second.Ask("PEXPIRETIME", "x").IsError;
    private long _compared;
    private long _different;

    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">A server does not answer.</exception>
    public static int Run(string addressOfFirst, string addressOfSecond, TextWriter output)
    {
        using var first = RespClient.Open(addressOfFirst);
        using var second = RespClient.Open(addressOfSecond);
        var clock = Stopwatch.StartNew();
        var tool = new CompareTool(first, second, output);
        var last = Math.Max(LastDatabase(first), LastDatabase(second));
        for (var database = 0; database <= last; database++)
        {
            var (isAtFirst, isAtSecond) = (TrySelect(first, database), TrySelect(second, database));
            if (isAtFirst && isAtSecond)
            {
                tool.Walk(first, database, tool.CompareValues);
                tool.Walk(second, database, tool.FindMissing);
            }
            else if (isAtFirst || isAtSecond)
            {
                tool.ReportAll(isAtFirst ? first : second, database);
            }
        }

        output.WriteLine($"{tool._compared} keys compared in {clock.Elapsed.TotalSeconds:0.0} s, {tool._different} differ");
        return tool._different == 0 ? ExitCodes.Ok : ExitCodes.Differs;
    }

    /// <summary>The last database with keys. A server would count the question for a later one as an error.</summary>
    private static int LastDatabase(RespClient server) => ServerReply.DatabasesIn(server.Require("INFO", "keyspace").ToString())
        .Select(static database => int.Parse(database, CultureInfo.InvariantCulture))
        .DefaultIfEmpty(0)
        .Max();

    /// <summary>A server in cluster mode has one database.</summary>
    /// <exception cref="IOException">The server shows nothing at all.</exception>
    private static bool TrySelect(RespClient server, int database)
    {
        server.Send("SELECT", database.ToString(CultureInfo.InvariantCulture));
        var reply = Read(server);
        return !reply.IsError || (database == 0 ? throw new IOException($"SELECT: {reply}") : false);
    }

    /// <summary>An error can be the answer to a question about one key. The key then counts as different.</summary>
    /// <exception cref="IOException">The server refuses to answer, and would do so for all keys.</exception>
    private static ServerReply Read(RespClient server)
    {
        var reply = server.Read();
        return reply.IsError && TargetError.KindOf(reply.ToString()) == TargetErrorKind.Final ? throw new IOException($"a server refuses to answer: {reply}") : reply;
    }

    private void Walk(RespClient server, int database, Func<byte[][], IEnumerable<byte[]>> findDifferent)
    {
        var cursor = "0";
        do
        {
            var page = server.Ask("SCAN", cursor, "COUNT", $"{PageKeys}");
            if (page.Items is not [var next, var found])
            {
                throw new IOException($"SCAN: {page}");
            }

            cursor = next.ToString();

            // A target of `kvnode sync` notes there how far it is.
            var keys = found.Items.Select(static key => key.Text!).Where(static key => !SyncKeys.IsNote(key)).ToArray();
            Report(database, Confirm([.. findDifferent(keys)]));
        }
        while (cursor != "0");
    }

    private IEnumerable<byte[]> CompareValues(byte[][] keys)
    {
        _compared += keys.Length;
        foreach (var server in (RespClient[])[first, second])
        {
            foreach (var key in keys)
            {
                server.Send("DUMP"u8.ToArray(), key);
                server.Send((_knowsMoments ? "PEXPIRETIME"u8 : "PTTL"u8).ToArray(), key);
            }
        }

        // All replies are read before a stream is asked for its entries.
        var streams = new List<byte[]>();
        var different = new List<byte[]>();
        foreach (var key in keys)
        {
            var (one, other) = (Read(first), Read(second));
            var isSameTime = IsSameTime(Read(first), Read(second));
            var (digest, otherDigest) = (DigestOf(one), DigestOf(other));
            if (isSameTime && IsStream(one) && IsStream(other))
            {
                streams.Add(key);
            }
            else if (one.IsError || other.IsError || one.IsNull != other.IsNull || !isSameTime || digest != otherDigest)
            {
                different.Add(key);
            }
            else if (digest is null && one.Text is { } payload && !payload.SequenceEqual(other.Text!))
            {
                different.Add(key);
            }
        }

        return different.Concat(streams.Where(key => !IsSameStream(key)));
    }

    private IEnumerable<byte[]> FindMissing(byte[][] keys)
    {
        foreach (var key in keys)
        {
            first.Send("EXISTS"u8.ToArray(), key);
        }

        return keys.Where(_ => Read(first).ToString() != "1").ToArray();
    }

    private static bool IsStream(ServerReply dump) =>
        dump.IsError ? dump.ToString().StartsWith(StreamCodec.Ambiguous, StringComparison.Ordinal) : dump.Text is [var type, ..] && RdbTypes.IsStream(type);

    /// <returns>Null for a stream, and for what this program cannot read.</returns>
    private static (IRdbCodec Codec, UInt128 Sum)? DigestOf(ServerReply dump) =>
        !dump.IsError && RdbPayload.TryOpen(dump.Text, out var value, takesNewest: true) && DataType.CodecOf(value) is { } codec && codec.Digest(value) is { } sum
            ? (codec, sum)
            : null;

    private bool IsSameTime(ServerReply one, ServerReply other) =>
        long.TryParse(one.ToString(), CultureInfo.InvariantCulture, out var time) && long.TryParse(other.ToString(), CultureInfo.InvariantCulture, out var otherTime)
        && (time == otherTime || (!_knowsMoments && Math.Min(time, otherTime) > 0 && Math.Abs(time - otherTime) <= TimeToleranceMs));

    /// <summary>The same entries, the same last id, and groups that are equally far.</summary>
    private bool IsSameStream(byte[] key)
    {
        // Redis before 6.2 takes no range that begins behind an id.
        for (var from = default(StreamId); ; from = from.Next)
        {
            var (one, other) = (Entries(first, key, from), Entries(second, key, from));
            if (!one.SequenceEqual(other))
            {
                return false;
            }

            from = one.Length == 0 ? StreamId.Last : IdOf(one[^1]);
            if (one.Length < EntriesAtOnce || from == StreamId.Last)
            {
                return LastId(first, key) is { } last && last == LastId(second, key) && Groups(first, key).SequenceEqual(Groups(second, key));
            }
        }
    }

    private static StreamId IdOf(string entry)
    {
        var numbers = entry.Split(' ')[0].Split('-');
        return new StreamId(ulong.Parse(numbers[0], CultureInfo.InvariantCulture), ulong.Parse(numbers[1], CultureInfo.InvariantCulture));
    }

    /// <returns>Null: the key is no stream any more.</returns>
    private static string? LastId(RespClient server, byte[] key)
    {
        server.Send("XINFO"u8.ToArray(), "STREAM"u8.ToArray(), key);
        return Read(server).Items.Chunk(2).FirstOrDefault(static pair => pair[0].ToString() == "last-generated-id")?[1].ToString();
    }

    private static string[] Entries(RespClient server, byte[] key, StreamId from)
    {
        server.Send("XRANGE"u8.ToArray(), key, Encoding.ASCII.GetBytes($"{from.Ms}-{from.Number}"), "+"u8.ToArray(), "COUNT"u8.ToArray(), Encoding.ASCII.GetBytes($"{EntriesAtOnce}"));
        return [.. Read(server).Items.Select(static entry => $"{entry.Items[0]} {string.Join('\n', entry.Items[1].Items.Select(static word => $"{word.Text!.Length} {word}"))}")];
    }

    private static string[] Groups(RespClient server, byte[] key)
    {
        server.Send("XINFO"u8.ToArray(), "GROUPS"u8.ToArray(), key);
        return [.. Read(server).Items.Select(static group => string.Join(' ', group.Items.Chunk(2)
            .Where(static pair => pair[0].ToString() is "name" or "consumers" or "pending" or "last-delivered-id").Select(static pair => pair[1].ToString())))];
    }

    /// <summary>Looks again at keys that differ: one server may only be a little later.</summary>
    private byte[][] Confirm(byte[][] keys)
    {
        var compared = _compared;
        for (var look = 1; look < Looks && keys.Length > 0 && _different < DoubtsMax; look++)
        {
            Thread.Sleep(PauseMilliseconds);
            keys = [.. CompareValues(keys)];
        }

        _compared = compared;
        return keys;
    }

    /// <summary>The other server has no such database, so it lacks all keys of this one.</summary>
    private void ReportAll(RespClient server, int database)
    {
        server.Send("DBSIZE");
        var keys = long.Parse(Read(server).ToString(), CultureInfo.InvariantCulture);
        if (keys > 0)
        {
            _different += keys;
            output.WriteLine($"database {database}: {keys} keys, and the other server has no such database");
        }
    }

    private void Report(int database, byte[][] keys)
    {
        _different += keys.Length;
        foreach (var key in keys)
        {
            output.WriteLine($"database {database}: {KeyText.Show(key)}");
        }
    }
}
