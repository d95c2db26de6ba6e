using System.Text;
using KvNode.Commands.Settings;

namespace KvNode.Commands.Users;

/// <summary>Users in a file, as Redis has them: <c>user name rule rule</c>, one a line.</summary>
/// <remarks>As in Redis, quotes mean nothing here, so a password or a pattern may contain them. A comment is a line that begins with
/// <c>#</c>, or the rest of a line after the word <c>#</c>. A longer word that begins with <c>#</c> is the hash of a password.</remarks>
internal static class AclFile
{
    /// <summary>Reads all users of a file, or none.</summary>
    /// <inheritdoc cref="TextFile.Read" path="/exception"/>
    public static IReadOnlyList<ListedUser> Read(string path, bool grantsAllChannels = false) =>
        Parse(TextFile.Read(path, CommandLimits.UserFileBytesMax), grantsAllChannels);

    /// <summary>The lines of users as they are written, with the passwords that are no hashes. It checks no rule.</summary>
    /// <inheritdoc cref="TextFile.Read" path="/exception"/>
    public static IEnumerable<UserLine> ReadLines(string path) =>
        TextFile.Read(path, CommandLimits.UserFileBytesMax).Lines.Select(UserOf).OfType<UserLine>();

    /// <summary>Replaces the file in one step.</summary>
    /// <returns>The users as a start reads them from it.</returns>
    /// <exception cref="TextFileException">The file would not give the same users back. It is unchanged.</exception>
    public static IReadOnlyList<ListedUser> Write(string path, IReadOnlyList<ListedUser> users, Action<string>? warn = null)
    {
        var text = Encoding.Latin1.GetBytes(string.Concat(users.Select(static user => $"user {user.Name} {user.Rights.Written}\n")));
        var read = ReadBack(path, text, users);
        FileReplacement.Write(path, text, warn);
        return read;
    }

    /// <summary>ACL SETUSER takes an empty name, and patterns that end a selector. A line cannot hold them.</summary>
    private static IReadOnlyList<ListedUser> ReadBack(string path, byte[] text, IReadOnlyList<ListedUser> users)
    {
        if (text.Length > CommandLimits.UserFileBytesMax)
        {
            throw new TextFileException($"{path}: the file would be larger than {CommandLimits.UserFileBytesMax} bytes");
        }

        var file = TextFile.Parse(path, text);
        var parsed = Parse(file, grantsAllChannels: false);
        foreach (var (line, user, read) in file.Lines.Zip(users, parsed))
        {
            if (user.Name != read.Name || !user.Rights.IsSameAs(read.Rights))
            {
                throw line.Error($"a line cannot describe the user '{user.Name}'");
            }
        }

        return parsed;
    }

    public static IReadOnlyList<ListedUser> Parse(TextFile file, bool grantsAllChannels)
    {
        var users = new UserList(grantsAllChannels);
        foreach (var line in file.Lines.Where(static line => !line.IsBlankOrComment))
        {
            if (UserOf(line) is not { } user)
            {
                users.AddProblem($"{line.Source} should start with user keyword followed by the username");
            }
            else
            {
                users.Add(user);
            }
        }

        return users.Finish();
    }

    private static UserLine? UserOf(TextLine line) =>
        WordsOf(line.Bytes.Span) is [var first, _, ..] words && Ascii.EqualsIgnoreCase(first, "user"u8) ? new UserLine(line.Source, words[1..CommentAt(words)]) : null;

    private static List<byte[]> WordsOf(ReadOnlySpan<byte> line)
    {
        var words = new List<byte[]>();
        foreach (var word in line.SplitAny(" \t"u8))
        {
            if (!line[word].IsEmpty)
            {
                words.Add(line[word].ToArray());
            }
        }

        return words;
    }

    /// <summary>A blank between <c>#</c> and a hash is a mistake, and must not hide the rules after it.</summary>
    private static int CommentAt(List<byte[]> words)
    {
        var at = words.FindIndex(2, static word => word is [(byte)'#']);
        return at < 0 || (at + 1 < words.Count && PasswordHash.IsRule("#" + Encoding.Latin1.GetString(words[at + 1]))) ? words.Count : at;
    }
}
