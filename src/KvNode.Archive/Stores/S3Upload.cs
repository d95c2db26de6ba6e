using System.Buffers;
using Amazon.S3.Model;

namespace KvNode.Archive.Stores;

/// <summary>Writes an object with one request, or as a multipart upload if it outgrows a part.</summary>
internal sealed class S3Upload(S3Store store, string name) : IObjectWriter
{
    private readonly List<PartETag> _parts = [];
    private byte[] _part = [];
    private int _length;
    private string? _uploadId;

    private int PartBytes => PartBytesAfter(_parts.Count);

    public static int PartBytesAfter(int parts) =>
        (int)Math.Min((long)ArchiveLimits.PartBytesMin << (parts / ArchiveLimits.PartsOfOneSize), ArchiveLimits.PartBytesMax);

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
            var whole = new PutObjectRequest { BucketName = store.Bucket, Key = store.KeyOf(name), InputStream = Gathered(), UseChunkEncoding = false };
            _ = store.Call(name, (client, token) => client.PutObjectAsync(whole, token), _length);
            return;
        }

        SendPart();
        var request = new CompleteMultipartUploadRequest { BucketName = store.Bucket, Key = store.KeyOf(name), UploadId = _uploadId, PartETags = _parts };

        // The server may take minutes to join the parts.
        _ = store.Call(name, (client, token) => client.CompleteMultipartUploadAsync(request, token), PartBytes);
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
                _ = store.Call(name, (client, token) => client.AbortMultipartUploadAsync(store.Bucket, store.KeyOf(name), id, token));
            }
        }
        catch (IOException)
        {
            // DeleteDrafts takes it later.
        }
    }

    private void SendPart()
    {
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
                UseChunkEncoding = false,
            };
            try
            {
                _parts.Add(new PartETag(_parts.Count + 1, store.Call(name, (client, token) => client.UploadPartAsync(request, token), _length).ETag));
                _length = 0;
                return;
            }
            catch (IOException) when (retries < ArchiveLimits.PartRetriesMax)
            {
                // One lost request must not cost the hours of a large backup.
            }
        }
    }

    private MemoryStream Gathered() => new(_part, 0, _length, writable: false);

    private void Reserve(int bytes)
    {
        if (bytes > _part.Length)
        {
            // The pool would keep a large part for ever.
            var larger = _parts.Count == 0 ? ArrayPool<byte>.Shared.Rent(bytes) : GC.AllocateUninitializedArray<byte>(PartBytes);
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
