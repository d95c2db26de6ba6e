using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Configuration;
using KvNode.Server.Options;
using KvNode.Sockets;

namespace KvNode.Server.Hosting;

/// <summary>Gives the changes of CONFIG SET to the parts of a running node, and runs CONFIG REWRITE. One of them runs at a time.</summary>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class OwnSettings(NodeOptions options, SettingChanges changes, NodeParts parts, SettingsWatch watch, LineWatch lines) : IOwnSettings
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _turn = new(1);
    private NodeOptions _options = options;

    /// <summary>The node creates its control before it listens, so no command finds it null.</summary>
    private NodeControl Control => parts.Control!;

    public async Task ChangeAsync(IReadOnlyList<KeyValuePair<string, string>> changed, Func<Task<bool>> mayCommit)
    {
        await parts.Listeners.Started;
        await _turn.WaitAsync();
        TlsMaterial? tls = null;
        try
        {
            var next = Change(changed);
            if (changed.FirstOrDefault(static change => LiveSetting.Named(change.Key).IsTlsFile).Key is { } name)
            {
                // The thread that serves all clients must not wait for a disk.
                tls = await Task.Run(() => ReadTls(next.Security, name));
            }

            if (await mayCommit())
            {
                Commit(next, changed, tls);
                tls = null;
            }
        }
        finally
        {
            tls?.Dispose();
            _ = _turn.Release();
        }
    }

    public async Task<string?> RewriteAsync()
    {
        if (_options is not { ConfigFile.Length: > 0, HasOnlyDefaultsFile: false, Line: { } line })
        {
            return OwnConfigCommands.NoFile;
        }

        await _turn.WaitAsync();
        try
        {
            await Task.Run(() => Rewrite(line));
            Log.ConfigRewritten(parts.Logger, _options.ConfigFile);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or TextFileException)
        {
            Log.SettingWarning(parts.Logger, $"CONFIG REWRITE failed: {e.Message}");
            return $"Rewriting config file: {(e is UnauthorizedAccessException ? "Permission denied" : e.Message)}";
        }
        finally
        {
            _ = _turn.Release();
        }
    }

    private NodeOptions Change(IReadOnlyList<KeyValuePair<string, string>> changed)
    {
        var next = _options;
        var seen = new HashSet<LiveSetting>();
        foreach (var (name, text) in changed)
        {
            var setting = LiveSetting.Named(name);
            try
            {
                next = seen.Add(setting) ? setting.Change(next, text) : throw new FormatException("duplicate parameter");
            }
            catch (FormatException wrong)
            {
                throw new SettingRefusedException(name, wrong.Message);
            }
        }

        LiveSetting.RequireSound(next, changed[0].Key);
        return next;
    }

    private TlsMaterial ReadTls(SecurityOptions files, string name)
    {
        try
        {
            return parts.Certificates!.Prepare(files, Control.Status);
        }
        catch (Exception e) when (e is SecurityFileException or IOException or UnauthorizedAccessException)
        {
            throw new SettingRefusedException(name, $"Unable to update TLS configuration: {e.Message}");
        }
    }

    private void Commit(NodeOptions next, IReadOnlyList<KeyValuePair<string, string>> changed, TlsMaterial? tls)
    {
        if (changed.Any(static change => change.Key == "maxmemory-clients"))
        {
            // A percentage refers to the maxmemory that this command may just have set.
            changes.AllClientsBytes = ClientBuffers.WithinMemory(ClientBuffers.BytesOf(next.AllClientsText, ClusterSettings.Of(Control.Store).MaxMemoryBytes), next.Memory);
            next = next with { AllClientsBytes = changes.AllClientsBytes.Value };
        }

        foreach (var (name, text) in changed)
        {
            changes.Add(LiveSetting.Named(name), text);
        }

        if (tls is not null)
        {
            parts.Certificates!.Adopt(tls);
        }

        _options = next;
        parts.Security.Tls?.ExpectedNames = CertificateNames.ListOf(next.Security.ExpectedPeerNames);
        parts.Logger.LevelMin = next.LogLevel;
        parts.Listeners.Apply(next);
        parts.Machine.LeadPriority = next.ReplicaPriority;
        parts.ApplyGuards(next.ReplicaGuards);
        parts.News.Addresses.OwnPriority = next.ReplicaPriority;
        parts.News.Addresses.OwnZone = next.Zone;
        Control.ValueBytesMax = next.MaxValueBytes;
        Control.Settings = NodeSettings.Of(next);
        Log.OwnSettingsChanged(parts.Logger, string.Join(", ", changed.Select(static change => change.Key)));
    }

    private void Rewrite(StartLine line)
    {
        var rewrite = new ConfigRewrite(_options.ConfigFile, line, warning => Log.SettingWarning(parts.Logger, warning));
        rewrite.PutOfNode(_options, changes.Changed);
        var level = parts.Engine.ClusterLevel;
        rewrite.PutOfCluster(ClusterSettings.Of(Control.Store), level);
        rewrite.PutSource(Control.State.Primary);
        var outdated = rewrite.PutUsers(Control.State.Users);
        var next = rewrite.Write();
        changes.Rewritten = new RewrittenSettings(watch.NoteRewritten(next.Wanted, level), next.Security.Password, next.Security.UserLines);
        if (next.Security.UserFile.Length == 0)
        {
            lines.NoteRewritten(FirstUsers.Read(next.Security));
        }

        if (outdated is not [])
        {
            var places = string.Join(", ", outdated.Select(static old => old.Source));
            throw new TextFileException($"all is written except for changed users of included files. Delete their lines, and repeat the command: {places}");
        }
    }
}
