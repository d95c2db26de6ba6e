using System.Collections.Concurrent;
using System.Text;
using System.Web;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The program as a pod of EKS: it has a token in a file and no keys. S3 and STS are mocks behind HTTPS.</summary>
public sealed class WebIdentityTests : IDisposable
{
    private const string Role = "arn:aws:iam::123456789012:role/kvnode";

    private readonly TempDirectory _folder = new("identity");
    private readonly CertificateChain _chain = new();
    private readonly ConcurrentDictionary<string, bool> _usedKeys = new(StringComparer.Ordinal);
    private readonly S3Mock _s3;
    private readonly MockHttpServer _sts;
    private readonly Dictionary<string, string> _environment;

    public WebIdentityTests()
    {
        _s3 = new S3Mock(_chain.Leaf) { Intercept = Authorize };
        _sts = new MockHttpServer(AssumeRole, _chain.Leaf) { BeforePiece = static _ => Thread.Sleep(5) };
        _environment = new(_s3.Environment(), StringComparer.Ordinal)
        {
            ["AWS_ACCESS_KEY_ID"] = "",
            ["AWS_SECRET_ACCESS_KEY"] = "",
            ["AWS_ENDPOINT_URL_STS"] = _sts.Endpoint,
            ["AWS_REGION"] = "eu-central-1",
            ["AWS_ROLE_ARN"] = Role,
            ["AWS_WEB_IDENTITY_TOKEN_FILE"] = TokenFile,
            ["SSL_CERT_FILE"] = _chain.AuthoritiesFile,
            ["HOME"] = _folder.Path,
        };
    }

    private string TokenFile => _folder.Sub("token");

    public void Dispose()
    {
        _sts.Dispose();
        _s3.Dispose();
        _chain.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void ANodeArchivesAsItsRoleAndRenewsTheCredentialsWithTheNextToken()
    {
        File.WriteAllText(TokenFile, "brief\n");
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = _folder.Sub("data"), Arguments = ["--backup-to", S3Mock.Location], Environment = _environment });
        _ = node.LogWith("Archived a full backup");
        Assert.Equal(["brief"], _usedKeys.Keys);

        File.WriteAllText(_folder.Sub("next"), "lasting");
        File.Move(_folder.Sub("next"), TokenFile, overwrite: true);
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
        Assert.True(SpinWait.SpinUntil(() => _usedKeys.ContainsKey("lasting"), TimeSpan.FromMinutes(1)), node.ErrorText);
        Assert.Equal(0, node.Terminate());

        var (code, text) = Restore();
        Assert.True(code == 0 && text.Contains("restored 1 key", StringComparison.Ordinal), text);
    }

    [Theory]
    [InlineData("foreign-secret", "Not authorized")]
    [InlineData(null, "Could not find file")]
    public void ARefusedOrMissingTokenIsNamedAndNotShown(string? token, string reason)
    {
        if (token is not null)
        {
            File.WriteAllText(TokenFile, token);
        }

        var (code, text) = Restore();
        Assert.Equal(74, code);
        Assert.Contains($"no credentials of {Role} for the token in {TokenFile}: {reason}", text);
        Assert.DoesNotContain("foreign-secret", text);
    }

    [Fact]
    public void AServerWithAnUnknownAuthorityGetsNoRequest()
    {
        (_environment["AWS_ACCESS_KEY_ID"], _environment["AWS_SECRET_ACCESS_KEY"]) = (S3Server.Key, S3Server.Secret);
        using var other = new CertificateChain();
        _environment["SSL_CERT_FILE"] = other.AuthoritiesFile;
        var (code, text) = Restore();
        Assert.Equal(74, code);
        Assert.Contains("certificate", text);
        Assert.Empty(_usedKeys);
    }

    /// <summary>The key is named after the token.</summary>
    private static MockAnswer AssumeRole(MockRequest request)
    {
        var form = HttpUtility.ParseQueryString(Encoding.UTF8.GetString(request.Body));
        if ((form["Action"], form["RoleArn"], form["WebIdentityToken"]) is not ("AssumeRoleWithWebIdentity", Role, ("brief" or "lasting") and var token))
        {
            return MockAnswer.Xml("<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not authorized</Message></Error></ErrorResponse>", 403);
        }

        // The SDK renews credentials some minutes before their end.
        var end = DateTime.UtcNow.AddMinutes(token == "brief" ? 5 : 60);
        return MockAnswer.Xml(
            "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
            + $"<AccessKeyId>{token}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>session-{token}</SessionToken><Expiration>{end:s}Z</Expiration>"
            + "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>");
    }

    private MockAnswer? Authorize(MockRequest request)
    {
        var key = request.Headers["Authorization"]?.Split('=', '/')[1] ?? "";
        _usedKeys[key] = true;
        return request.Headers["x-amz-security-token"] == $"session-{key}" ? null : S3Mock.Error(403, "InvalidToken", "The session is unknown.");
    }

    private (int Code, string Text) Restore()
    {
        using var tool = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = ["restore", S3Mock.Location, "--data", _folder.Sub("restored")],
            Environment = _environment,
        });
        return (tool.WaitForExit(TimeSpan.FromMinutes(2)), tool.OutputText + tool.ErrorText);
    }
}
