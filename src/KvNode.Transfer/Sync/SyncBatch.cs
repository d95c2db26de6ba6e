using System.Text;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>Commands that a target gets in one step.</summary>
/// <param name="database">The one that is selected before the first command; -1: nobody knows.</param>
internal sealed class SyncBatch(int database = -1) : IDisposable
{
    private readonly RespWriter _commands = new() { BytesMax = int.MaxValue };

    // Null: still that one.
    private int? _selected;

    // Each SELECT is a command too.
    public int Count { get; private set; }

    /// <summary>The databases that its commands select.</summary>
    public HashSet<int> Databases { get; } = [];

    public int Bytes => _commands.Length;

    public ReadOnlySpan<byte> Commands => _commands.Written;

    public void Dispose() => _commands.Dispose();

    /// <summary>The caller writes one command.</summary>
    public RespWriter Begin(int wanted)
    {
        if (wanted != (_selected ?? database))
        {
            _commands.Select(wanted);
            _selected = wanted;
            _ = Databases.Add(wanted);
            Count++;
        }

        Count++;
        return _commands;
    }

    public void Clear()
    {
        _commands.Reset();
        Databases.Clear();
        (Count, _selected) = (0, null);
    }

    /// <summary>The name of a command, for people.</summary>
    public string NameOf(int index) => Encoding.Latin1.GetString(Find(index, out _)[0]).ToUpperInvariant();

    /// <summary>Looks for signs that the target differs from the source, although the batch has set its checkpoint.</summary>
    /// <param name="replies">Of EXEC.</param>
    /// <param name="forgetCheckpoint">Makes the next start copy all keys anew.</param>
    /// <exception cref="SyncException">A command has failed.</exception>
    /// <exception cref="KeyExpiredException">The target lacks a key.</exception>
    public void Judge(ServerReply[] replies, SyncCheckpoint checkpoint, SyncRefusals refusals, Action forgetCheckpoint)
    {
        ArgRange[] ranges = [];
        for (var (i, start) = (0, 0); i < Count; i++)
        {
            var isWhole = CommandReader.TryParse(_commands.Written[start..], ref ranges, out var args, out var length);
            Invariant.Check(isWhole, "a batch consists of whole commands");
            start += length;
            var lacksKey = replies[i] is { Type: ':', Text: [(byte)'0'] } && checkpoint.Id.Length > 0 && SuspendedTtls.ChangesTime(args);
            if ((lacksKey || (replies[i].IsError && TargetError.IsOfValue(replies[i].ToString()))) && refusals.Mend?.Invoke(args) == true)
            {
                continue;
            }

            if (replies[i].IsError && !IsKnownMessage(args, replies[i]))
            {
                if (!refusals.Skips)
                {
                    forgetCheckpoint();
                }

                refusals.Add(Encoding.Latin1.GetString(args[0]).ToUpperInvariant(), replies[i].ToString());
            }
            else if (lacksKey && !refusals.HasAny)
            {
                forgetCheckpoint();
                throw new KeyExpiredException();
            }
        }
    }

    /// <summary>Takes a command out that the target does not know.</summary>
    public void Remove(int index)
    {
        var length = Find(index, out var start).Raw.Length;
        var rest = _commands.Written[(start + length)..].ToArray();
        _commands.Truncate(start);
        _commands.Raw(rest);
        Count--;
    }

    /// <summary>The source had forgotten a producer's message and has taken it again. A target that catches up still remembers the first one.</summary>
    private static bool IsKnownMessage(CommandArgs args, ServerReply error) =>
        Ascii.EqualsIgnoreCase(args[0], "XIDMPRECORD"u8) && error.Text.AsSpan().StartsWith("ERR IID already exists"u8);

    private CommandArgs Find(int index, out int start)
    {
        ArgRange[] ranges = [];
        for (start = 0; ; index--)
        {
            var isWhole = CommandReader.TryParse(_commands.Written[start..], ref ranges, out var args, out var length);
            Invariant.Check(isWhole, "a batch consists of whole commands");
            if (index == 0)
            {
                return CommandReader.Parse(_commands.Written.Slice(start, length));
            }

            start += length;
        }
    }
}
