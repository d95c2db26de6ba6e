using Amazon.S3;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Testing;

namespace KvNode.Rehearsal.Harness;

/// <summary>An archive in SeaweedFS. The stage's nodes and tools reach it by HTTPS, through a proxy.</summary>
internal sealed class Bucket
{
    public const string Location = $"s3://{S3Server.Bucket}/{Prefix}";

    private const string Prefix = "kvnode";

    private readonly S3Server _server;

    public Bucket(Stage stage)
    {
        _server = stage.Keep(S3Server.Start((stage.Certificates.Certificate, stage.Certificates.Key)));
        foreach (var (name, value) in S3Server.EnvironmentFor($"https://127.0.0.1:{stage.Behind(_server.TlsPort)}"))
        {
            stage.Variables[name] = value;
        }
    }

    /// <summary>Gives each archived entry a segment of its own, as a cluster does that gets one write every five seconds. No node may run.</summary>
    /// <returns>The number of segments.</returns>
    public int SpreadLog(byte[] key)
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        using var target = new S3Store(S3Server.Bucket, $"{Prefix}/", config =>
        {
            (config.ServiceURL, config.ForcePathStyle) = (_server.Endpoint, true);
            return new AmazonS3Client(S3Server.Key, S3Server.Secret, config);
        });
        var store = new KeyedStore(target, new ArchiveKeys([new ArchiveKey(key)]));
        var history = Histories.In(store).Single();
        foreach (var segment in History.ListSegments(store, history).Where(static segment => segment.First < segment.Last))
        {
            var content = segment.Read(store);
            _ = Parallel.ForEach(
                content.Entries,
                new ParallelOptions { MaxDegreeOfParallelism = 8 },
                entry => Segment.Write(store, history, content.TermAt(entry.Id.Index - 1), [entry], entry.Id.Index == segment.Last ? segment.UntilMs : 0));
            store.Delete(segment.Name);
        }

        // It has counted the old segments. The next leader writes it anew.
        store.Delete(Inventory.NameIn(history));
        return History.ListSegments(store, history).Count;
    }
}
