using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;

namespace KvNode.Rehearsal.Harness;

/// <summary>An authority and one certificate for loopback, made by the commands of docs/machines.md.</summary>
internal sealed class Certificates
{
    private const string Commands = """
        cd "$0"
        openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=our authority" -keyout ca.key -out ca.pem
        openssl req -newkey rsa:2048 -nodes -subj "/CN=node" -addext "subjectAltName=IP:127.0.0.1,DNS:localhost" -keyout node.key -out node.csr
        openssl x509 -req -in node.csr -copy_extensions copy -days 365 -CA ca.pem -CAkey ca.key -CAcreateserial -out node.pem
        """;

    private readonly X509ChainPolicy _policy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };

    public Certificates(string directory)
    {
        _ = Tool.Require("openssl");
        _ = Tool.RunOk("sh", ["-ec", Commands, directory]);
        (Authority, Certificate, Key) = (Path.Combine(directory, "ca.pem"), Path.Combine(directory, "node.pem"), Path.Combine(directory, "node.key"));
        _policy.CustomTrustStore.ImportFromPemFile(Authority);
    }

    public string Authority { get; }

    public string Certificate { get; }

    public string Key { get; }

    public SslClientAuthenticationOptions ForClient() => new() { TargetHost = "localhost", CertificateChainPolicy = _policy };
}
