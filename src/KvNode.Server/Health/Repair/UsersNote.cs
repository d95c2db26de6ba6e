using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Users;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Identity;

namespace KvNode.Server.Health;

/// <summary>Keeps a copy of a member's users beside its store. A member that repairs its store answers INFO and <c>/metrics</c>, because the operator
/// needs them most then. Its new store has no password yet, so without the copy it would answer anybody, and would refuse the login of the monitoring.
/// That member applies no entries, so it gets later changes from the leader's copy.</summary>
/// <remarks>PERSISTED: the file <c>users</c> has a line for each user, with the name and the record in hexadecimal. Any thread.</remarks>
internal sealed class UsersNote(string dataDirectory)
{
    private const string FileName = DataFiles.Users;

    private readonly string _path = Path.Combine(dataDirectory, FileName);
    private readonly Lock _writing = new();

    // Null: the node keeps no copy.
    private volatile UserDirectory? _followed;

    // The file's content, also if the disk has refused it; null: there is none yet.
    private volatile Content? _content;
    private bool _isOutdated = true;

    /// <summary>Its argument is an offset in the file. The answer has the file's CRC-32C and the next bytes, which are none at its end.</summary>
    public static MemberQuestion Question { get; } = new("copy of users", ArgumentShape.Numbers(1), firstRelease: "1.5.0");

    /// <summary>The users have changed.</summary>
    /// <returns>False: an earlier change is still to be written.</returns>
    public bool TryOutdate() => !Interlocked.Exchange(ref _isOutdated, true);

    /// <summary>The node keeps a copy from now on.</summary>
    public void Follow(UserDirectory users)
    {
        _followed = users;
        Update();
    }

    /// <summary>Writes the file if the users have changed.</summary>
    public void Update()
    {
        using var writing = _writing.EnterScope();
        if (_followed is not { IsPending: false } users || !Interlocked.Exchange(ref _isOutdated, false))
        {
            return;
        }

        var lines = users.All.Select(static user => $"{Convert.ToHexString(Encoding.Latin1.GetBytes(user.Name))} {Convert.ToHexString(UserDirectory.RecordOf(user.Rights))}\n");
        if (!TryWrite(Encoding.ASCII.GetBytes(string.Concat(lines))))
        {
            _ = TryOutdate();
        }
    }

    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        if (_content is not { } content)
        {
            return [];
        }

        var rest = content.Bytes.AsSpan((int)Math.Min(MemberQuestion.NumberIn(argument), (ulong)content.Bytes.Length));
        byte[] answer = [.. new byte[sizeof(uint)], .. rest[..Math.Min(rest.Length, IPeerNotes.BytesMax - sizeof(uint))]];
        BinaryPrimitives.WriteUInt32LittleEndian(answer, content.Crc);
        return answer;
    }

    /// <returns>True: the other member has another copy, which has replaced this one.</returns>
    public async Task<bool> TryFetchAsync(IConsensusEngine engine, ulong member)
    {
        var fetched = new List<byte>();
        while (await engine.AskHostAsync(member, Question.EncodeNumbers((ulong)fetched.Count)) is { Length: >= sizeof(uint) } answer)
        {
            var crc = BinaryPrimitives.ReadUInt32LittleEndian(answer);
            if (crc == _content?.Crc)
            {
                return false;
            }

            if (answer.Length == sizeof(uint))
            {
                // The copy may have changed between two answers.
                byte[] bytes = [.. fetched];
                if (Crc32C.Of(bytes) != crc)
                {
                    return false;
                }

                _ = TryWrite(bytes);
                return true;
            }

            fetched.AddRange(answer.AsSpan(sizeof(uint)));
        }

        return false;
    }

    /// <returns>False: the file is missing or damaged.</returns>
    public bool TryLoad(UserDirectory users)
    {
        try
        {
            var lines = Encoding.ASCII.GetString(_content?.Bytes ?? File.ReadAllBytes(_path)).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            var records = new Dictionary<string, byte[]>(StringComparer.Ordinal);
            foreach (var words in lines.Select(static line => line.Split(' ')))
            {
                records[Encoding.Latin1.GetString(Convert.FromHexString(words[0]))] = Convert.FromHexString(words[^1]);
            }

            users.Assume(records);
            return records.ContainsKey(User.DefaultName);
        }
        catch (Exception e) when (e is IOException or FormatException or InvariantException)
        {
            return false;
        }
    }

    private bool TryWrite(byte[] bytes)
    {
        _content = new Content(bytes, Crc32C.Of(bytes));
        try
        {
            DurableFile.Replace(dataDirectory, FileName, bytes);
            return true;
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private sealed record Content(byte[] Bytes, uint Crc);
}
