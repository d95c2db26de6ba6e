using KvNode.Commands.Settings;
using KvNode.Protocol.Client;
using KvNode.Transfer.Sync.Files;

namespace KvNode.Transfer.Sync.Tools;

/// <summary>The arguments of <c>kvnode sync</c>: those of a <see cref="SyncPair"/>.</summary>
internal sealed class SyncCommand(Func<string, string?> environment)
{
    /// <returns>The sync, or the reason why the arguments name none.</returns>
    public (SyncOptions? Options, string Problem) Read(string[] words)
    {
        if (SyncPair.TryParse(words, out var pair) is { } problem)
        {
            return (null, problem);
        }

        if (ServerAddress.ProblemOf(pair.Target) is { } wrongTarget)
        {
            return (null, wrongTarget);
        }

        var target = Login(pair.Target, "TARGET");
        if (FileSet.Exists(pair.Source))
        {
            if (pair.DeletesExtra)
            {
                return (null, $"--delete-extra needs a server as the source, and '{pair.Source}' is a file");
            }

            return pair.Scans ? (null, $"--scan needs a server as the source, and '{pair.Source}' is a file") : (SyncOptions.Of(pair, source: null, target), "");
        }

        if (!FileSet.IsPath(pair.Source) && pair.Rules.Length == 0 && ServerAddress.ProblemOf(pair.Source) is null
            && ServerAddress.Parse(pair.Source)?.ToString() == target.ToString())
        {
            return (null, $"the source and the target are the same server, {target}");
        }

        return FileSet.IsPath(pair.Source) ? (null, $"there is no such file: '{Passwords.Hide(pair.Source)}'; a server needs its port, as in HOST:PORT")
            : ServerAddress.ProblemOf(pair.Source) is not { } wrongSource ? (SyncOptions.Of(pair, Login(pair.Source, "SOURCE"), target), "")
            : (null, pair.Source.Contains("://", StringComparison.Ordinal) ? wrongSource : $"{wrongSource}; and there is no such file");
    }

    /// <summary>A login in a variable is not seen in the list of processes.</summary>
    private ServerAddress Login(string text, string side) =>
        ServerAddress.Require(text).WithLogin(environment($"KVNODE_{side}_USER"), environment($"KVNODE_{side}_PASSWORD"));
}
