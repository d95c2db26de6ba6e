using System.Buffers.Binary;
using KvNode.Native;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>A keyspace whose flushes overwrite random keys. A value follows from its key and its version, and version 0 is a deleted key.</summary>
internal sealed class ChurnedDisk : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private readonly Func<int, int> _lengthOf;
    private readonly Random _random = new(7);
    private readonly byte[] _value = new byte[1 << 20];
    private PageWriter? _pages;

    /// <param name="lengthOf">Gets a random number.</param>
    public ChurnedDisk(PageOptions options, int keys, Func<int, int> lengthOf)
    {
        _lengthOf = lengthOf;
        Versions = new int[keys];
        Disk = DiskKeyspace.Open(_directory.Path, new DiskOptions { StepBytes = 256 << 10, Pages = options });
        Write(Enumerable.Range(0, keys), commits: true);
    }

    /// <summary>A large ext4 on a disk that is short of requests.</summary>
    public static PageOptions Slow { get; } = new()
    {
        IsShortOfRequests = true,
        MayTearWrites = false,
        FileSystem = new FileSystemStatus(Linux.EXT4_SUPER_MAGIC, 1L << 40, 1L << 40),
    };

    public DiskKeyspace Disk { get; }

    public string DataPath => Path.Combine(_directory.Path, "data.mdb");

    /// <summary>As of the last commit. A later one does not change this array.</summary>
    public int[] Versions { get; private set; }

    public double Urgency { get; init; } = DiskShare.UrgencyMax;

    public double DeletedShare { get; set; }

    public double FileToLive => (double)Disk.Statistics().UsedBytes / Disk.Statistics().LiveBytes;

    public void Dispose()
    {
        Disk.Dispose();
        _directory.Dispose();
    }

    /// <returns>The disk's work for all these flushes.</returns>
    public StepPlan Flush(int times, int keys, bool commits = true)
    {
        var (requests, bytes) = (_pages!.Requests, _pages.Bytes);
        for (var i = 0; i < times; i++)
        {
            Write(Enumerable.Range(0, keys).Select(_ => _random.Next(Versions.Length)).Order(), commits);
        }

        return new StepPlan(_pages.Requests - requests, _pages.Bytes - bytes);
    }

    /// <summary>Each value is right, and each page is either used or free.</summary>
    public void Verify()
    {
        var findings = new Findings();
        _ = PageCheck.Run(DataPath, findings, out var lostPages, CancellationToken.None);
        Assert.Empty(findings.Lines);
        Assert.Equal(0, lostPages);
        VerifyAndReturn(Disk.RentReader(), Versions);
    }

    public void VerifyAndReturn(DiskReader reader, int[] versions)
    {
        try
        {
            for (var key = 0; key < versions.Length; key++)
            {
                Assert.Equal(versions[key] != 0, reader.TryGet(0, NameOf(key), out var value));
                Assert.True(versions[key] == 0 || value.SequenceEqual(ValueOf(versions[key])), $"key {key} has another value");
            }
        }
        finally
        {
            Disk.ReturnReader(reader);
        }
    }

    /// <summary>A few names are chains of links.</summary>
    private static byte[] NameOf(int key)
    {
        var name = new byte[key % 499 == 0 ? 1500 : sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(name, key);
        return name;
    }

    private ReadOnlySpan<byte> ValueOf(int version)
    {
        // The first byte is the tag of a string.
        var value = _value.AsSpan(0, _lengthOf(version));
        value[1..].Fill((byte)version);
        BinaryPrimitives.WriteInt32BigEndian(value[1..], version);
        return value;
    }

    private void Write(IEnumerable<int> keys, bool commits)
    {
        var versions = (int[])Versions.Clone();
        using var writer = Disk.BeginWrite();
        _pages = writer.Pages;
        writer.Urgency = () => Urgency;
        writer.ExpectChanges(versions.Length);
        foreach (var key in keys)
        {
            versions[key] = _random.NextDouble() < DeletedShare ? 0 : _random.Next(1, int.MaxValue);
            if (versions[key] == 0)
            {
                _ = writer.Delete(0, NameOf(key));
            }
            else
            {
                writer.Put(0, NameOf(key), ValueOf(versions[key]));
            }
        }

        if (commits)
        {
            writer.Commit();
            Versions = versions;
        }
    }
}
