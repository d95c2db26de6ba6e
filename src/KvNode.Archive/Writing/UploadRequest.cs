using KvNode.Raft;

namespace KvNode.Archive.Writing;

/// <summary>A leader that has got a snapshot may lack entries that are not archived yet. It asks the other members to upload them from their logs.</summary>
/// <remarks>ON THE WIRE: the argument is the index of the first entry that the archive lacks. The answer is one byte: 1 if the member has that entry, else 0.</remarks>
internal static class UploadRequest
{
    public static MemberQuestion Question { get; } = new("archive.upload", ArgumentShape.Numbers(1), firstRelease: "1.3.0");

    /// <param name="own">Null: this node has no archive.</param>
    public static byte[] Answer(Archiver? own, ReadOnlySpan<byte> argument) => [Convert.ToByte(own?.TryAcceptUpload(MemberQuestion.NumberIn(argument)) == true)];

    /// <inheritdoc cref="IArchiveSource.AskMembersToUpload"/>
    public static async Task<bool> SendAsync(IConsensusEngine engine, ulong index)
    {
        var question = Question.EncodeNumbers(index);
        var node = engine.Status;
        var answers = await Task.WhenAll(node.Members.Where(member => member.Id != node.NodeId).Select(member => engine.AskHostAsync(member.Id, question).AsTask()));
        return Array.Exists(answers, static answer => answer is not [0]);
    }
}
