using System.Buffers.Binary;
using KvNode.Raft;

namespace KvNode.Archive.Writing;

/// <summary>A leader that has got a snapshot may lack entries that are not archived yet. It asks the other members to upload them from their logs.</summary>
/// <remarks>ON THE WIRE, little-endian. The answer of release 1.2.0 is empty.
/// <code>question = "archive.upload" index:u64      answer = has the entry:u8</code></remarks>
internal static class UploadRequest
{
    private static ReadOnlySpan<byte> Name => "archive.upload"u8;

    /// <returns>The first entry that the archive lacks; null: the question is another one.</returns>
    public static ulong? IndexIn(ReadOnlySpan<byte> question) =>
        question.Length == Name.Length + sizeof(ulong) && question.StartsWith(Name) ? BinaryPrimitives.ReadUInt64LittleEndian(question[Name.Length..]) : null;

    public static byte[] Answer(bool hasEntry) => [Convert.ToByte(hasEntry)];

    /// <inheritdoc cref="IArchiveSource.AskMembersToUpload"/>
    public static async Task<bool> SendAsync(IConsensusEngine engine, ulong index)
    {
        byte[] question = [.. Name, .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64LittleEndian(question.AsSpan(Name.Length), index);
        var node = engine.Status;
        var answers = await Task.WhenAll(node.Members.Where(member => member.Id != node.NodeId).Select(member => engine.AskHostAsync(member.Id, question).AsTask()));
        return Array.Exists(answers, static answer => answer is not [0]);
    }
}
