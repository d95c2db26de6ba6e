using System.Security.Cryptography;
using KvNode.Raft.Transport;

namespace KvNode.Server.Hosting;

/// <summary>Takes new certificates from the files of the flags while the node runs, and warns before the present one expires.</summary>
internal sealed class CertificateWatch(TlsMaterial tls, ILogger log)
{
    private static readonly TimeSpan LookPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan WarningPause = TimeSpan.FromDays(1);
    private static readonly TimeSpan WarningBefore = TimeSpan.FromDays(14);

    private readonly Lock _gate = new();
    private string? _problem;
    private DateTimeOffset _nextLook = DateTimeOffset.MinValue;
    private DateTimeOffset _nextWarning = DateTimeOffset.MinValue;

    /// <summary>Looks at the files if it is time for that, or if somebody asks. Any thread.</summary>
    public void Poll(DateTimeOffset now, bool isAsked = false)
    {
        lock (_gate)
        {
            if (isAsked || now >= _nextLook || _nextLook - now > LookPause)
            {
                _nextLook = now + LookPause;
                Renew();
                WarnOfDates(now);
            }
        }
    }

    private void Renew()
    {
        try
        {
            if (tls.TryRenew())
            {
                _nextWarning = DateTimeOffset.MinValue;
                Log.CertificatesRenewed(log, $"{tls.ExpiresAt:u}");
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

    private void WarnOfDates(DateTimeOffset now)
    {
        if (now < _nextWarning && _nextWarning - now <= WarningPause)
        {
            return;
        }

        _nextWarning = now + WarningPause;
        if (tls.DateFault(now) is { } fault)
        {
            Log.OwnCertificate(log, fault);
        }
        else if (tls.ExpiresAt - now.UtcDateTime < WarningBefore)
        {
            Log.CertificateExpires(log, $"{tls.ExpiresAt:u}");
        }
    }
}
