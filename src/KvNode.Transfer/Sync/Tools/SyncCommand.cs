using KvNode.Commands.Settings;
using KvNode.Protocol.Client;
using KvNode.Transfer.Sync.Files;

namespace KvNode.Transfer.Sync.Tools;

/// <summary>The arguments of <c>kvnode sync</c>: those of a <see cref="SyncPair"/>.</summary>
internal sealed class SyncCommand(Func<string, string?> environment)
{
    private const string NoAddress = "no address of a server: HOST:PORT or redis://USER:PASSWORD@HOST:PORT";

    /// <returns>The sync, or the reason why the arguments name none.</returns>
    public (SyncOptions? Options, string Problem) Read(string[] words)
    {
        if (SyncPair.TryParse(words, out var pair) is { } problem)
        {
            return (null, problem);
        }

        if (Login(pair.Target, "TARGET") is not { } target)
        {
            return (null, $"'{pair.Target}' is {NoAddress}");
        }

        if (FileSet.Exists(pair.Source))
        {
            return (SyncOptions.Of(pair, source: null, target), "");
        }

        return FileSet.IsPath(pair.Source) ? (null, $"there is no such file: '{pair.Source}'; a server needs its port, as in HOST:PORT")
            : Login(pair.Source, "SOURCE") is { } source ? (SyncOptions.Of(pair, source, target), "")
            : (null, $"'{pair.Source}' is {NoAddress}; and there is no such file");
    }

    /// <summary>A login in a variable is not seen in the list of processes.</summary>
    private ServerAddress? Login(string text, string side) => ServerAddress.Parse(text) is { } address
        ? address with
        {
            User = environment($"KVNODE_{side}_USER") ?? address.User,
            Password = environment($"KVNODE_{side}_PASSWORD") ?? address.Password,
        }
        : null;
}
