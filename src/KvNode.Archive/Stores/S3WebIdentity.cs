using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;

namespace KvNode.Archive.Stores;

/// <summary>
/// The credentials of a role, which STS gives for the token in a file, as on EKS. The SDK's own class loads STS by reflection,
/// which a native program cannot do, and it waits for an answer without a timeout.
/// </summary>
/// <param name="found">The role and the file, from the variables or from a profile.</param>
internal sealed class S3WebIdentity(AssumeRoleWithWebIdentityCredentials found, AmazonSecurityTokenServiceConfig config) : RefreshingAWSCredentials
{
    protected override CredentialsRefreshState GenerateNewCredentials() => GenerateNewCredentialsAsync().GetAwaiter().GetResult();

    protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync()
    {
        using var timeout = new CancellationTokenSource(ArchiveLimits.CredentialsTimeout);
        try
        {
            // Kubernetes replaces the token before it expires.
            var token = await File.ReadAllTextAsync(found.WebIdentityTokenFile, timeout.Token);
            var request = new AssumeRoleWithWebIdentityRequest { RoleArn = found.RoleArn, RoleSessionName = found.RoleSessionName, WebIdentityToken = token.Trim() };
            using var client = new AmazonSecurityTokenServiceClient(new AnonymousAWSCredentials(), config);
            var given = (await client.AssumeRoleWithWebIdentityAsync(request, timeout.Token)).Credentials;
            return given is { Expiration: { } expiration }
                ? new CredentialsRefreshState(new ImmutableCredentials(given.AccessKeyId, given.SecretAccessKey, given.SessionToken), expiration.ToUniversalTime())
                : throw new IOException("the answer of STS has none");
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            var reason = timeout.IsCancellationRequested ? $"no answer from STS within {ArchiveLimits.CredentialsTimeout.TotalSeconds} s" : e.Message;
            throw new AmazonClientException($"no credentials of {found.RoleArn} for the token in {found.WebIdentityTokenFile}: {reason}", e);
        }
    }
}
