using System.Text;
using KvNode.Commands.Users;
using KvNode.Native;
using KvNode.Raft.Identity;

namespace KvNode.Server.Health;

/// <summary>Keeps a copy of a member's users beside its store. A member that repairs its store answers INFO and <c>/metrics</c>, because the operator
/// needs them most then. Its new store has no password yet, so without the copy it would answer anybody, and would refuse the login of the monitoring.</summary>
/// <remarks>PERSISTED: the file <c>users</c> has a line for each user, with the name and the record in hexadecimal. One thread at a time.</remarks>
internal sealed class UsersNote(string dataDirectory)
{
    private const string FileName = DataFiles.Users;

    private readonly string _path = Path.Combine(dataDirectory, FileName);

    // The revision of the users in the file; null: it must be written.
    private long? _revision;

    /// <summary>Writes the file if the users have changed.</summary>
    public void Follow(UserDirectory users)
    {
        var revision = users.Revision;
        if (revision == _revision || users.IsPending)
        {
            return;
        }

        var lines = users.All.Select(static user => $"{Convert.ToHexString(Encoding.Latin1.GetBytes(user.Name))} {Convert.ToHexString(UserDirectory.RecordOf(user.Rights))}\n");
        try
        {
            DurableFile.Replace(dataDirectory, FileName, Encoding.ASCII.GetBytes(string.Concat(lines)));
            _revision = revision;
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            // The next call tries again.
        }
    }

    /// <returns>False: the file is missing or damaged.</returns>
    public bool TryLoad(UserDirectory users)
    {
        try
        {
            var lines = File.ReadAllLines(_path);
            foreach (var words in lines.Select(static line => line.Split(' ')))
            {
                users.Assume(Encoding.Latin1.GetString(Convert.FromHexString(words[0])), Convert.FromHexString(words[^1]));
            }

            return lines.Length > 0;
        }
        catch (Exception e) when (e is IOException or FormatException or InvariantException)
        {
            return false;
        }
    }
}
