using System.Buffers;
using System.Net;
using System.Security.Cryptography;
using Amazon.S3;
using Amazon.S3.Model;

namespace KvNode.Archive.Stores;

/// <summary>Writes an object with one request, or as a multipart upload if it outgrows a part.</summary>
internal sealed class S3Upload(S3Store store, string name) : IObjectWriter
{
    private readonly List<PartETag> _parts = [];
    private byte[] _part = [];
    private int _length;
    private long _sentBytes;
    private string? _uploadId;
    private S3Parts _sizes = store.Parts;

    private int PartBytes => _sizes.BytesAfter(_parts.Count);

    private int SendSeconds => _length / ArchiveLimits.UploadBytesPerSecondMin;

    public void Expect(long bytes)
    {
        Invariant.Check(_sentBytes + _length == 0);
        _sizes = store.Parts.For(bytes);
    }

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_length == PartBytes)
            {
                SendPart();
            }

            var count = Math.Min(bytes.Length, PartBytes - _length);
            Reserve(_length + count);
            bytes[..count].CopyTo(_part.AsSpan(_length));
            _length += count;
            bytes = bytes[count..];
        }
    }

    public void Commit()
    {
        if (_uploadId is null)
        {
            SendWhole();
            return;
        }

        SendPart();
        var request = new CompleteMultipartUploadRequest { BucketName = store.Bucket, Key = store.KeyOf(name), UploadId = _uploadId, PartETags = _parts };

        // The server may take minutes to join the parts.
        var seconds = (PartBytes / ArchiveLimits.UploadBytesPerSecondMin) + (_sentBytes / ArchiveLimits.JoinedBytesPerSecondMin);
        _ = store.Call(name, (client, token) => client.CompleteMultipartUploadAsync(request, token), seconds);
        _uploadId = null;
    }

    public void Dispose()
    {
        Release();
        try
        {
            if (_uploadId is { } id)
            {
                _uploadId = null;
                store.Abort(name, id);
            }
        }
        catch (IOException)
        {
            // DeleteDrafts takes it later.
        }
    }

    private void SendWhole()
    {
        var digest = Digest();
        for (var retries = 0; ; retries++)
        {
            var request = new PutObjectRequest { BucketName = store.Bucket, Key = store.KeyOf(name), InputStream = Gathered(), MD5Digest = digest, UseChunkEncoding = false };
            try
            {
                _ = store.Call(name, (client, token) => client.PutObjectAsync(request, token), SendSeconds);
                return;
            }
            catch (IOException e) when (retries < ArchiveLimits.PartRetriesMax && e.InnerException is AmazonS3Exception { StatusCode: HttpStatusCode.TooManyRequests })
            {
                Thread.Sleep(ArchiveLimits.RewritePause);
            }
        }
    }

    private void SendPart()
    {
        if (_parts.Count == _sizes.CountMax)
        {
            throw new IOException($"{store.Location}/{name}: the object has more than {_sentBytes} bytes, and S3 takes only {_sizes.CountMax} parts");
        }

        var digest = Digest();
        _uploadId ??= store.Call(name, (client, token) => client.InitiateMultipartUploadAsync(store.Bucket, store.KeyOf(name), token)).UploadId;
        for (var retries = 0; ; retries++)
        {
            var request = new UploadPartRequest
            {
                BucketName = store.Bucket,
                Key = store.KeyOf(name),
                UploadId = _uploadId,
                PartNumber = _parts.Count + 1,
                InputStream = Gathered(),
                MD5Digest = digest,
                UseChunkEncoding = false,
            };
            try
            {
                _parts.Add(new PartETag(_parts.Count + 1, store.Call(name, (client, token) => client.UploadPartAsync(request, token), SendSeconds).ETag));
                (_sentBytes, _length) = (_sentBytes + _length, 0);
                return;
            }
            catch (IOException e) when (e is not FileNotFoundException && retries < ArchiveLimits.PartRetriesMax)
            {
                // One lost request must not cost the hours of a large backup.
            }
        }
    }

    private MemoryStream Gathered() => new(_part, 0, _length, writable: false);

    /// <summary>A bucket with Object Lock refuses an upload without a checksum header. Content-MD5 is the oldest one, which other servers know too.</summary>
#pragma warning disable CA5351 // The checksum finds accidents, and protects no secret.
    private string Digest() => Convert.ToBase64String(MD5.HashData(_part.AsSpan(0, _length)));
#pragma warning restore CA5351

    private void Reserve(int bytes)
    {
        if (bytes > _part.Length)
        {
            // The pool would keep a large part for ever.
            var larger = bytes <= ArchiveLimits.PartBytesMin ? ArrayPool<byte>.Shared.Rent(bytes) : GC.AllocateUninitializedArray<byte>(PartBytes);
            _part.AsSpan(0, _length).CopyTo(larger);
            Release();
            _part = larger;
        }
    }

    private void Release()
    {
        if (_part.Length is > 0 and <= ArchiveLimits.PartBytesMin)
        {
            ArrayPool<byte>.Shared.Return(_part);
        }

        _part = [];
    }
}
