using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using KvNode.Raft.Identity;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The <see cref="WantedSettings"/> that a node has dealt with. By them it knows at a later start which ones the operator has changed.</summary>
/// <remarks>PERSISTED, in the data directory. Release 1.1.0 writes only lines of files, and only while the node is alone.
/// <code>
/// config-applied:  the line "version 2"
///                  for each setting: "--" unless a file has it, name, blank, SHA-256 of the value in hexadecimal, line feed
/// </code></remarks>
internal sealed class SettingNotes
{
    private const string FileName = DataFiles.ConfigApplied;
    private const string Version = "version 2";

    // Any thread may read it, and one at a time may change it.
    private readonly ConcurrentDictionary<string, (string Hash, bool IsOfFile)> _notes = new(StringComparer.Ordinal);
    private readonly string _directory;
    private string[] _saved;

    /// <param name="isNew">The node has no state, so notes in its directory are those of another one.</param>
    public SettingNotes(string dataDirectory, bool isNew)
    {
        _directory = dataDirectory;
        var path = Path.Combine(dataDirectory, FileName);
        _saved = File.Exists(path) ? File.ReadAllLines(path) : [];
        foreach (var line in isNew ? [] : _saved)
        {
            if (line != Version && line.Split(' ') is [var name, var hash])
            {
                _notes[name.TrimStart('-')] = (hash, !name.StartsWith('-'));
            }
        }
    }

    /// <summary>False: the file may have changed while the node was one of several members.</summary>
    public bool AreCurrent => _saved.Contains(Version);

    public IReadOnlyList<string> Names => [.. _notes.Keys];

    /// <summary>The directory gets a new state, which has none of these settings.</summary>
    public static void Forget(string dataDirectory) => File.Delete(Path.Combine(dataDirectory, FileName));

    public bool Has(string name) => _notes.ContainsKey(name);

    public bool Has(string name, string text) => _notes.TryGetValue(name, out var note) && note.Hash == HashOf(text);

    public bool IsOfFile(string name) => _notes.GetValueOrDefault(name).IsOfFile;

    public void Set(string name, string text, bool isOfFile) => _notes[name] = (HashOf(text), isOfFile);

    public void Remove(string name) => _notes.TryRemove(name, out _);

    public void DeleteFile()
    {
        Forget(_directory);
        _saved = [];
    }

    /// <param name="evenIfEmpty">The next start must know that there was a file without such settings.</param>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Save(bool evenIfEmpty)
    {
        var sorted = _notes.ToArray().OrderBy(static note => note.Key, StringComparer.Ordinal);
        string[] lines = [Version, .. sorted.Select(static note => $"{(note.Value.IsOfFile ? "" : "--")}{note.Key} {note.Value.Hash}")];
        if ((evenIfEmpty || !_notes.IsEmpty || _saved.Length > 0) && !lines.SequenceEqual(_saved, StringComparer.Ordinal))
        {
            DurableFile.Replace(_directory, FileName, Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n"));
            _saved = lines;
        }
    }

    private static string HashOf(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
