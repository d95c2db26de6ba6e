using System.Text;
using KvNode.Raft;

namespace KvNode.Archive.Writing;

/// <summary>The leader asks each voter whether it could go on with the archive. Otherwise the next election would end the backups.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class MemberSurvey
{
    private volatile string? _problem;
    private long _dueMs;

    /// <summary>A member answers with its own problem as text. A member without a problem answers nothing.</summary>
    public static MemberQuestion Question { get; } = new("archive.own", ArgumentShape.None, firstRelease: "1.2.0");

    /// <summary>Of the first member that has one. A member that does not answer has none.</summary>
    public string? Problem => _problem;

    public void Forget() => (_problem, _dueMs) = (null, 0);

    /// <summary>It does not wait for the answers.</summary>
    public void Poll(IConsensusEngine engine, NodeStatus node)
    {
        if (Environment.TickCount64 >= _dueMs)
        {
            _dueMs = Environment.TickCount64 + (long)ArchiveLimits.MemberSurveyInterval.TotalMilliseconds;
            _ = AskAllAsync(engine, node);
        }
    }

    private static async Task<string?> AskAsync(IConsensusEngine engine, RaftMember member) => await engine.AskHostAsync(member.Id, Archiver.Question.Encode()) switch
    {
        null => null,
        [] => $"member {member.Address} has no --backup-to, so the archive stops while it leads",
        _ => await engine.AskHostAsync(member.Id, Question.Encode()) is [_, ..] text ? $"member {member.Address} says: {Encoding.UTF8.GetString(text)}" : null,
    };

    private async Task AskAllAsync(IConsensusEngine engine, NodeStatus node)
    {
        var problems = await Task.WhenAll(node.Members.Where(member => member.Voter && member.Id != node.NodeId).Select(member => AskAsync(engine, member)));
        _problem = Array.Find(problems, static problem => problem is not null);
    }
}
