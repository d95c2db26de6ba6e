using System.Security.Cryptography;
using System.Text;
using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Options;

namespace KvNode.Server.Network;

/// <summary>Takes new certificates from the files of the flags if its peers will accept them, and warns before the present one expires.</summary>
internal sealed class CertificateWatch(TlsMaterial tls, NodeOptions options, ILogger log)
{
    // Issuers renew when a third of the lifetime is left. So a short-lived certificate is overdue only in its last quarter.
    private const int LifetimeParts = 4;

    private static readonly TimeSpan LookPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan RefusedPause = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan WarningPause = TimeSpan.FromDays(1);
    private static readonly TimeSpan WarningBefore = TimeSpan.FromDays(14);

    private readonly Lock _gate = new();
    private readonly string _host = ClusterCommands.Split(options.Advertise).Host;
    private string? _problem;
    private DateTimeOffset _nextLook = DateTimeOffset.MinValue;
    private DateTimeOffset _nextWarning = DateTimeOffset.MinValue;

    /// <summary>Looks at the files if it is time for that, or if somebody asks. Any thread.</summary>
    public void Poll(DateTimeOffset now, NodeStatus status, bool isAsked = false)
    {
        lock (_gate)
        {
            if (isAsked || now >= _nextLook || _nextLook - now > LookPause)
            {
                _nextLook = now + LookPause;
                Renew(now, status);
                Warn(now, status);
            }
        }
    }

    /// <summary>Reads other files for CONFIG SET, and examines them as renewed ones.</summary>
    /// <exception cref="SecurityFileException">The files are unusable.</exception>
    public TlsMaterial Prepare(SecurityOptions files, NodeStatus status)
    {
        var next = files.LoadTls(new SettingFiles());
        if (Examine(next, DateTimeOffset.UtcNow, status) is { } reason)
        {
            next.Dispose();
            throw new SecurityFileException(reason);
        }

        return next;
    }

    /// <param name="next">A result of <see cref="Prepare"/>.</param>
    public void Adopt(TlsMaterial next)
    {
        lock (_gate)
        {
            tls.Adopt(next);
            (_problem, _nextLook, _nextWarning) = (null, DateTimeOffset.MinValue, DateTimeOffset.MinValue);
            OnRenewed();
        }
    }

    private bool HasPeers(NodeStatus status) => status.Members.Count > 1 || options.HasJoin || options.IsClusterMode;

    private void OnRenewed()
    {
        foreach (var file in tls.Files)
        {
            options.Security.Files.Keep(file.Path, Encoding.ASCII.GetBytes(file.Text));
        }

        Log.CertificatesRenewed(log, $"{tls.Expiry.At:u}");
    }

    private void Renew(DateTimeOffset now, NodeStatus status)
    {
        try
        {
            if (tls.TryRenew(next => Examine(next, now, status)))
            {
                _nextWarning = DateTimeOffset.MinValue;
                OnRenewed();
            }

            _problem = null;
        }
        catch (Exception e) when (e is CryptographicException or IOException or UnauthorizedAccessException)
        {
            // Somebody may be in the middle of replacing the files: then the next look finds them whole.
            if (_problem != e.Message)
            {
                _problem = e.Message;
                Log.CertificatesNotRenewed(log, e.Message);
            }
        }
    }

    /// <returns>Why the present files must stay in use; null if the next ones may replace them.</returns>
    private string? Examine(TlsMaterial next, DateTimeOffset now, NodeStatus status)
    {
        if ((next.DateFault(now) ?? TrialHandshake.AsClient(next)) is { } fault)
        {
            return $"no client would accept the new certificate: {fault}";
        }

        // Files that fail the same trial are not worth keeping.
        if (!HasPeers(status) || TrialHandshake.AsPeer(tls, tls, _host) is not null)
        {
            return null;
        }

        // The peers get the new authorities too. With the old ones as the judge, no authority could ever be replaced in one step.
        if (TrialHandshake.AsPeer(next, next, _host) is { } refusal)
        {
            return $"other nodes would refuse this one: {refusal}";
        }

        if (TrialHandshake.AsPeer(tls, next, _host) is not null)
        {
            Log.AuthorityChanged(log);
        }

        return null;
    }

    private void Warn(DateTimeOffset now, NodeStatus status)
    {
        if (now < _nextWarning && _nextWarning - now <= WarningPause)
        {
            return;
        }

        var dateFault = tls.DateFault(now);
        var refusal = dateFault ?? (HasPeers(status) ? TrialHandshake.AsPeer(tls, tls, _host) : TrialHandshake.AsClient(tls));
        tls.IsRefused = refusal is not null;

        // A certificate that is not valid yet may be so soon.
        _nextWarning = now + (tls.IsRefused ? RefusedPause : WarningPause);
        if (refusal is not null)
        {
            Log.OwnCertificate(log, refusal);
        }

        var expiry = tls.Expiry;
        var left = expiry.At - now.UtcDateTime;
        if (dateFault is not null || left >= WarningBefore || left >= expiry.Lifetime / LifetimeParts)
        {
            return;
        }

        if (expiry.Authority is { } authority)
        {
            Log.AuthorityExpires(log, authority, $"{expiry.At:u}");
        }
        else
        {
            Log.CertificateExpires(log, $"{expiry.At:u}");
        }
    }
}
