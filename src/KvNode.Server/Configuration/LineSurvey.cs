using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Server.Configuration;

/// <summary>Lets the leader read the lines of the other voters. It fetches a list only when its version changes, so an idle round has a few bytes.</summary>
/// <remarks>Passwords travel as the hashes that the log has too. One round at a time.</remarks>
internal sealed class LineSurvey(IConsensusEngine engine)
{
    private Dictionary<ulong, LineList> _known = [];

    /// <summary>Its arguments are the version that the leader has judged, and an offset. The answer has the member's version and, if that is another one,
    /// the next bytes of its <see cref="LineList"/>. There are none at their end.</summary>
    public static MemberQuestion Question { get; } = new("access-lines", ArgumentShape.Numbers(2), firstRelease: "1.6.0");

    /// <summary>The leader has judged these lines, so what follows from them is committed.</summary>
    public static bool IsJudged(LineList own, ReadOnlySpan<byte> argument) => MemberQuestion.NumberIn(argument) == own.Version;

    public static byte[] Answer(LineList own, ReadOnlySpan<byte> argument)
    {
        var bytes = own.Bytes.Span;
        var offset = IsJudged(own, argument) ? bytes.Length : (int)Math.Min(MemberQuestion.NumberIn(argument, 1), (ulong)bytes.Length);
        return [.. bytes[..sizeof(ulong)], .. bytes.Slice(offset, Math.Min(bytes.Length - offset, IPeerNotes.BytesMax - sizeof(ulong)))];
    }

    /// <returns>By member. One that does not answer, or repairs its store, is left out.</returns>
    public async Task<Dictionary<ulong, LineList>> CollectAsync(IEnumerable<ulong> members)
    {
        var lists = await Task.WhenAll(members.Select(async member => (Member: member, List: await FetchAsync(member))));
        return lists.Where(static one => one.List is not null).ToDictionary(static one => one.Member, static one => one.List!);
    }

    /// <summary>Tells the members at once, because their clients may be waiting.</summary>
    public void NoteJudged(Dictionary<ulong, LineList> lists)
    {
        foreach (var (member, list) in lists.Where(one => _known.GetValueOrDefault(one.Key) != one.Value))
        {
            _ = engine.AskHostAsync(member, Question.EncodeNumbers(list.Version, 0)).AsTask();
        }

        _known = lists;
    }

    public void Forget() => _known = [];

    private async Task<LineList?> FetchAsync(ulong member)
    {
        var known = _known.GetValueOrDefault(member);
        List<byte> fetched = [];
        while (await engine.AskHostAsync(member, Question.EncodeNumbers(known?.Version ?? 0, (ulong)fetched.Count)) is { Length: >= sizeof(ulong) } answer)
        {
            if (BinaryPrimitives.ReadUInt64LittleEndian(answer) == known?.Version)
            {
                return known;
            }

            if (answer.Length == sizeof(ulong))
            {
                // Pages of two versions fail the checksum, and the next round begins again.
                return LineList.Decode([.. fetched]);
            }

            fetched.AddRange(answer.AsSpan(sizeof(ulong)));
        }

        return null;
    }
}
