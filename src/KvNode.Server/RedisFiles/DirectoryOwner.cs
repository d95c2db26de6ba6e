using System.Text;
using KvNode.Commands;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Server.Options;

namespace KvNode.Server.RedisFiles;

/// <summary>Keeps a second Redis server out of the first one's data. Several servers may share a <c>dir</c>, because each has its own file names,
/// or writes no files. A directory has only one node, so whichever of them started first would serve the keys of the other.</summary>
/// <remarks>Only a new directory gets the note. Nobody knows the owner of an older one, so it opens for any server. PERSISTED, in the data directory:
/// <code>
/// redis-owner:  three lines: the names of Redis's files; the port; "files" or "no files"
/// </code></remarks>
internal sealed class DirectoryOwner
{
    private const string FileName = DataFiles.RedisOwner;
    private const string NoFiles = "no files";

    private readonly string _directory;
    private readonly string[] _own;
    private bool _isNew;

    /// <exception cref="TextFileException">The directory has the data of another server.</exception>
    public DirectoryOwner(NodeOptions options, RedisProcessOptions redis)
    {
        _directory = Path.GetFullPath(options.DataDirectory);
        _own = [options.RedisFiles.NamesText.ReplaceLineEndings(" "), redis.Port, redis.WritesFiles ? "files" : NoFiles];
        _isNew = ClusterRecovery.IsNew(_directory);
        var inner = Path.Combine(_directory, "data");
        HiddenNode = _isNew && !ClusterRecovery.IsNew(inner) ? inner : null;
        var path = Path.Combine(_directory, FileName);
        if (_isNew || !File.Exists(path) || File.ReadAllLines(path) is not [var names, var port, var files])
        {
            return;
        }

        // Redis finds its files on any port. A server without files has only its port to be known by.
        if (names != _own[0])
        {
            throw Refusal($"with {names}", path);
        }

        if (port != _own[1] && (files == NoFiles || _own[2] == NoFiles))
        {
            throw Refusal(files == NoFiles ? $"on port {port}" : $"that saves its files on port {port}", path);
        }
    }

    /// <summary>The default directory of an earlier start, if <c>dir</c> now names the one around it; else null.</summary>
    public string? HiddenNode { get; }

    /// <summary>Call it while the node holds the directory.</summary>
    public void Claim()
    {
        if (_isNew)
        {
            DurableFile.Replace(_directory, FileName, Encoding.UTF8.GetBytes(string.Join('\n', _own) + "\n"));
            _isNew = false;
        }
    }

    private TextFileException Refusal(string other, string path) =>
        new($"'{_directory}' has the data of the server {other}. Give each server its own dir. If this is the same server, delete '{path}'");
}
