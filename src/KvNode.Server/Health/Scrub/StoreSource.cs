using System.Buffers.Binary;
using KvNode.Native;
using KvNode.Raft;

namespace KvNode.Server.Health;

/// <summary>Knows the member from whose store this node's store descends. The <see cref="RangeVote"/> counts all stores of one source as one vote.</summary>
/// <remarks>
/// <para>A snapshot copies its sender's errors. If B lacks a write and C gets B's snapshot, B and C would outvote A and replace the only right copy. So a store
/// from a snapshot takes its sender's source, until a pass of the scrub has found all voters equal. From then on the node is its own source, as is one
/// that has never installed a snapshot.</para>
/// <para>PERSISTED in the file <c>source</c>: the index of the installed snapshot, and the source. The store has that index too. A file with another index
/// is about an earlier store, so a crash, a full disk or an earlier release can only leave the source <see cref="Unknown"/>. Any thread.</para>
/// </remarks>
internal sealed class StoreSource
{
    /// <summary>The store may be a copy of any other, so it has no vote.</summary>
    public const ulong Unknown = 0;

    private readonly Lock _lock = new();
    private readonly Lock _writing = new();
    private readonly NumberFile _file;
    private (ulong Installed, ulong Source) _known;

    // The last installed snapshot, until its sender has been asked.
    private SnapshotMeta? _unasked;

    public StoreSource(string dataDirectory)
    {
        _file = new NumberFile(dataDirectory, DataFiles.Source);
        _known = _file.Read();
    }

    /// <summary>Asks the sender of a snapshot for its source. The argument is the snapshot's index.</summary>
    public static MemberQuestion Question { get; } = new("store source", ArgumentShape.Numbers(1), firstRelease: "1.5.0");

    /// <param name="installed">The index of the last snapshot that the store has installed; 0: there was none.</param>
    public ulong Of(ulong installed, ulong self)
    {
        if (installed == 0)
        {
            return self;
        }

        lock (_lock)
        {
            return _known.Installed == installed ? _known.Source : Unknown;
        }
    }

    /// <inheritdoc cref="Of"/>
    public byte[] Answer(ReadOnlySpan<byte> argument, ulong installed, ulong self)
    {
        // A store that is newer than the snapshot has not sent it.
        var answer = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(answer, installed <= MemberQuestion.NumberIn(argument) ? Of(installed, self) : Unknown);
        return answer;
    }

    public void OnInstalled(SnapshotMeta snapshot) => Volatile.Write(ref _unasked, snapshot);

    /// <summary>Learns the source of a snapshot that was installed since the last call.</summary>
    public async Task AskSenderAsync(IConsensusEngine engine)
    {
        if (Interlocked.Exchange(ref _unasked, null) is { } snapshot)
        {
            var answer = await engine.AskHostAsync(snapshot.Sender, Question.EncodeNumbers(snapshot.Position.Index));
            Keep(snapshot.Position.Index, answer is { Length: >= sizeof(ulong) } ? BinaryPrimitives.ReadUInt64LittleEndian(answer) : Unknown);
        }
    }

    /// <summary>A whole pass has found this store equal to those of all voters.</summary>
    /// <inheritdoc cref="Of"/>
    public void Confirm(ulong installed, ulong self)
    {
        if (Of(installed, self) != self)
        {
            Keep(installed, self);
        }
    }

    private void Keep(ulong installed, ulong source)
    {
        using var writing = _writing.EnterScope();
        try
        {
            _file.Write(installed, source);
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            // After a restart the store then has no vote until the next pass.
        }

        lock (_lock)
        {
            _known = (installed, source);
        }
    }
}
