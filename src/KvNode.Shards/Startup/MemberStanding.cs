using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary>A member's part in the <see cref="CopyCheck"/>. A member that is neither at home nor away has no note, or has not started yet.</summary>
/// <remarks>ON THE WIRE: the answer has the lines of a <see cref="HomeNote"/> if the member is away, and these.
/// <code>
/// at address
/// home 0 | 1
/// unused tie       one for each
/// </code></remarks>
/// <param name="Address">Its <c>--advertise</c>; empty: not known.</param>
internal sealed record MemberStanding(string Address, bool IsHome = false)
{
    /// <summary>The note of a member that does not run where its note says.</summary>
    public HomeNote? Away { get; init; }

    /// <summary>The ties that the original is found not to use.</summary>
    public string[] UnusedTies { get; init; } = [];

    public static MemberQuestion Question { get; } = new("home", ArgumentShape.None, firstRelease: "1.4.0");

    /// <returns>The other members that answer, by id.</returns>
    public static async Task<Dictionary<ulong, MemberStanding>> AskAllAsync(IFeatureHost host, CancellationToken cancellation)
    {
        var status = host.RaftStatus;
        var answers = await Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId).Select(async member =>
            (Member: member, Bytes: await host.Part<IConsensusEngine>()!.AskHostAsync(member.Id, Question.Encode()).AsTask().WaitAsync(cancellation).OnPoolAsync())));
        return answers.Where(static answer => answer.Bytes is not null).ToDictionary(static answer => answer.Member.Id, answer => answer.Bytes!.Length > 0
            ? Parse(answer.Bytes)

            : new MemberStanding(answer.Member.Address));
    }

    public byte[] Encode() =>
        Encoding.UTF8.GetBytes(HomeNote.Lines("at", Address) + HomeNote.Lines("home", IsHome ? "1" : "0") + HomeNote.Lines("unused", UnusedTies) + Away?.Text);

    private static MemberStanding Parse(byte[] bytes)
    {
        var words = HomeNote.WordsOf(Encoding.UTF8.GetString(bytes));
        return new MemberStanding(words["at"].FirstOrDefault() ?? "", words["home"].FirstOrDefault() == "1") { Away = HomeNote.TryParse(words), UnusedTies = [.. words["unused"]] };
    }
}
