using System.Diagnostics;
using KvNode.Raft;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Health;

/// <summary>Hashes the ranges of the scrub, and keeps the newest results for the questions of other members.</summary>
/// <remarks>One range is hashed at a time. Any thread may ask.</remarks>
internal sealed class HashedRanges(Store store)
{
    public const string OnlyRevision = "the number of writes or the clock differs, and no key of this range";

    private const int AnswersMax = 16;

    private readonly Lock _lock = new();
    private readonly SortedList<ulong, StepAnswer> _answers = [];

    // Made for the first range, because its buffers stay.
    private RangeHasher? _hasher;

    // The entry whose keys the hasher has; 0 while it works.
    private ulong _listedIndex;

    /// <summary>Its arguments are the index of a step's entry, and an offset in the <see cref="KeyHashes"/> of that step.</summary>
    public static MemberQuestion KeysQuestion { get; } = new("scrub keys", ArgumentShape.Numbers(2), firstRelease: "1.4.0");

    /// <summary>Call it before the next entry is applied, or the step would look missed.</summary>
    public void Announce(ulong index) => Keep(index, new StepAnswer(StepState.Hashing));

    /// <summary>Disposes the view. It blocks.</summary>
    /// <returns>Null: the range is damaged, and the store has reported that.</returns>
    /// <param name="index">The step's entry; 0: it has none, so nobody asks for it.</param>
    /// <param name="source">Of the store that the view shows.</param>
    public (RangeDigest Range, TimeSpan Time)? Hash(StoreReadView view, byte[] start, ulong index, ulong source)
    {
        var began = Stopwatch.GetTimestamp();
        List(0);
        try
        {
            var range = (_hasher ??= new RangeHasher()).Hash(view, start);
            var time = Stopwatch.GetElapsedTime(began);
            List(index);
            Keep(index, new StepAnswer(StepState.Hashed, range.Value, time, source));
            return (range, time);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            Keep(index, default);
            return null;
        }
        finally
        {
            view.Dispose();
        }
    }

    public byte[] AnswerVote(ReadOnlySpan<byte> argument) => Find(MemberQuestion.NumberIn(argument)).Encode();

    /// <returns>A 1 and the next bytes of the list, which are none at its end. Empty: a newer range has taken its place.</returns>
    public byte[] AnswerKeys(ReadOnlySpan<byte> argument)
    {
        lock (_lock)
        {
            if (_listedIndex == 0 || _listedIndex != MemberQuestion.NumberIn(argument))
            {
                return [];
            }

            var list = _hasher!.Keys.Bytes;
            list = list[(int)Math.Min(MemberQuestion.NumberIn(argument, 1), (ulong)list.Length)..];
            return [1, .. list[..Math.Min(list.Length, IPeerNotes.BytesMax - 1)]];
        }
    }

    /// <summary>Names the keys of the last range that differ from another member's. No range may be hashed meanwhile.</summary>
    public async Task<List<string>> CompareKeysAsync(IConsensusEngine engine, ulong member)
    {
        var other = new List<byte>();
        while (await engine.AskHostAsync(member, KeysQuestion.EncodeNumbers(_listedIndex, (ulong)other.Count)) is [1, .. var page])
        {
            if (page.Length == 0)
            {
                return KeyHashes.Compare(_hasher!.Keys.Bytes, other.ToArray()) is [_, ..] lines ? lines : [OnlyRevision];
            }

            other.AddRange(page);
        }

        return ["the other member has not listed its keys"];
    }

    private StepAnswer Find(ulong index)
    {
        // In this order, because a step is announced after its entry shows as applied.
        var isBehind = store.AppliedIndex <= index;
        lock (_lock)
        {
            return _answers.GetValueOrDefault(index, new StepAnswer(isBehind ? StepState.Behind : StepState.Absent));
        }
    }

    private void List(ulong index)
    {
        lock (_lock)
        {
            _listedIndex = index;
        }
    }

    private void Keep(ulong index, StepAnswer answer)
    {
        lock (_lock)
        {
            _answers[index] = answer;
            if (_answers.Count > AnswersMax)
            {
                _answers.RemoveAt(0);
            }
        }
    }
}
