using System.Diagnostics;
using System.Globalization;
using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode move-slots SOURCE TARGET</c>: moves all keys of a codis-server or a KvNode to another one, slot by slot, while clients use
/// them. The dashboard does the same.</summary>
/// <remarks>The source itself sends the keys, and says what is left. So the tool keeps nothing: after an interruption it goes on from
/// there.</remarks>
internal sealed class MoveTool(ListenAddress source, ListenAddress target, string password, TextWriter output) : IDisposable
{
    // As the dashboard asks.
    private const string TimeoutMs = "5000";
    private const string PieceWords = "200";
    private const string PieceBytes = "33554432";
    private const string KeysOfCall = "500";

    // A KvNode moves keys of many slots with one call, so one call can move more.
    private const string AllSlots = "0-1023";
    private const string KeysOfLargeCall = "1000";

    private static readonly TimeSpan ReportPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PatienceMax = TimeSpan.FromMinutes(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private RespClient? _client;
    private TimeSpan _reported;
    private TimeSpan _moved;
    private string _database = "0";
    private long _bytesBefore;
    private long _total;
    private long _done;

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        try
        {
            _bytesBefore = SentBytes();
            foreach (var database in Databases())
            {
                _database = database;
                Reconnect();
                MoveDatabase();
            }

            Report();
            output.WriteLine("all slots are at the target");
            return ExitCodes.Ok;
        }
        catch (IOException e)
        {
            Report();
            output.WriteLine($"{e.Message}; the same command goes on from here");
            return ExitCodes.InputOutput;
        }
    }

    public void Dispose() => _client?.Dispose();

    private void MoveDatabase()
    {
        var slots = Ask("SLOTSINFO").Chunk(2).ToArray();
        _total += slots.Sum(static slot => Number(slot[1]));
        var isKvNode = Ask("INFO", "server")[0].Contains("kvnode_version:", StringComparison.Ordinal);
        foreach (var part in isKvNode ? [AllSlots] : slots.Select(static slot => slot[0]))
        {
            while (MoveSome(part))
            {
                if (_clock.Elapsed - _reported >= ReportPause)
                {
                    Report();
                }
            }
        }
    }

    /// <returns>False when the slots are empty.</returns>
    private bool MoveSome(string slots)
    {
        try
        {
            var reply = Ask(
                "SLOTSMGRTTAGSLOT-ASYNC", target.Host, $"{target.Port}", TimeoutMs, PieceWords, PieceBytes, slots, slots == AllSlots ? KeysOfLargeCall : KeysOfCall);
            _done += Number(reply[0]);
            _moved = _clock.Elapsed;
            return Number(reply[1]) > 0;
        }
        catch (IOException e) when (_clock.Elapsed - _moved < PatienceMax)
        {
            // A leader may have died, here or there.
            output.WriteLine($"slots {slots}: {e.Message}; trying again");
            Thread.Sleep(ReportPause);
            Reconnect();
            return true;
        }
    }

    private void Report()
    {
        _reported = _clock.Elapsed;
        var left = _done == 0 ? TimeSpan.Zero : _reported * ((double)Math.Max(0, _total - _done) / _done);
        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"database {_database}: {_done} of {_total} keys, {(SentBytes() - _bytesBefore) / (1024.0 * 1024):f1} MB, {left:hh\\:mm\\:ss} left"));
    }

    private string[] Databases() => [.. ServerDatabases.WithKeys(Connect()).Select(static database => $"{database}")];

    /// <summary>All that the source has sent to anybody: it does not say how much of it were keys.</summary>
    private long SentBytes()
    {
        const string Field = "total_net_output_bytes:";
        try
        {
            return Ask("INFO", "stats")[0].Split('\n').FirstOrDefault(static line => line.StartsWith(Field, StringComparison.Ordinal)) is { } line
                ? Number(line[Field.Length..].Trim()) : 0;
        }
        catch (IOException) when (_total > 0)
        {
            return _bytesBefore;
        }
    }

    private void Reconnect()
    {
        _client?.Dispose();
        _client = null;
    }

    private string[] Ask(params string[] words) => [.. Connect().Require(words).Texts()];

    private RespClient Connect()
    {
        if (_client is null)
        {
            _client = RespClient.Open(new ServerAddress(source.Host, source.Port).WithLogin(user: null, password));
            _ = _client.Require("SELECT", _database);
        }

        return _client;
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
