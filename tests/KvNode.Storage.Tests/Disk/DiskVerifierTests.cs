using KvNode.Storage.Lmdb;
using LightningDB;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Each kind of damage is done through LMDB itself and must be named; sound data must pass.</summary>
public sealed class DiskVerifierTests
{
    private static readonly DiskOptions Options = new() { MapBytes = 64L << 20, MapBytesFloor = 1L << 20 };

    [Fact]
    public void SoundDataPassesAndIsCounted()
    {
        using var directory = Sound();
        var before = File.ReadAllBytes(Path.Combine(directory.Path, "data.mdb"));
        var report = DiskVerifier.Verify(directory.Path, TestLayouts.All);
        Assert.Empty(report.Findings);
        Assert.Equal((5, 42ul, 3ul), (report.Keys, report.AppliedIndex, report.AppliedTerm));
        Assert.Equal(before.Length, report.FileBytes);
        Assert.Equal(before, File.ReadAllBytes(Path.Combine(directory.Path, "data.mdb")));
    }

    [Fact]
    public void BucketWithoutALinkIsFound() =>
        Finds("bucket 9 exists but nothing links to it", "x"u8, [0, 0, 0, 0, 0, 0, 0, 9, 1], [0]);

    [Fact]
    public void LinkWithoutABucketIsFound()
    {
        using var directory = Sound();
        using (var environment = LmdbEnvironment.Open(directory.Path, EnvironmentOpenFlags.NoThreadLocalStorage, 64 << 20, 64 << 20, 8))
        {
            using var transaction = environment.BeginWrite();
            Assert.True(transaction.TryOpenDatabase("x"u8, create: false, out var buckets));
            byte[] onlyRecord = [0, 0, 0, 0, 0, 0, 0, 1, .. LayoutTests.Filled((byte)'l', 89)];
            Assert.Equal(MDBResultCode.Success, transaction.Delete(buckets, onlyRecord));
            Assert.Equal(MDBResultCode.Success, transaction.Commit());
        }

        var findings = DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings;
        Assert.Equal(["bucket 1 is linked but does not exist"], findings);
    }

    [Fact]
    public void BucketLinkedTwiceIsFound() =>
        Finds("bucket 1 is linked twice", "d"u8, LayoutTests.Filled(1, 511), [0, 0, 0, 0, 0, 0, 0, 1]);

    [Fact]
    public void LinkToAnIdNeverGivenIsFound() =>
        Finds("leads to bucket 4, not between 0 and 4", "d"u8, LayoutTests.Filled(1, 511), [0, 0, 0, 0, 0, 0, 0, 4]);

    [Fact]
    public void LinkThatRunsBackIsFound() => Finds("leads to bucket 1, not between 1 and 4", "x"u8,
        [0, 0, 0, 0, 0, 0, 0, 1, .. LayoutTests.Filled(5, 503)], [0, 0, 0, 0, 0, 0, 0, 1]);

    [Fact]
    public void LinkWithAStrangeValueIsFound() =>
        Finds("has a value of 3 bytes", "d"u8, LayoutTests.Filled(1, 511), [0, 1, 2]);

    [Fact]
    public void DamagedValuesAreFound()
    {
        Finds("key \"a\" has a value of 0 bytes, too short", "d"u8, "a"u8, []);
        Finds("key \"a\" does not match its checksum", "d"u8, "a"u8, TableZero.Record("b"u8, "x"u8));
        Finds("the tag 0x07 that", "d"u8, "a"u8, TableZero.Seal("a"u8, [7, .. new byte[24]]));
        Finds("has compressed bytes that cannot be decoded", "d"u8, "a"u8, TableZero.Seal("a"u8, [0x20, .. new byte[24]]));
        Finds("the tag 0x01 that", "d"u8, "a"u8, TableZero.Seal("a"u8, [1, .. new byte[23]]));
    }

    [Fact]
    public void KeyTooMuchIsFound() =>
        Finds("counts 5 keys in table 0, the walk 6", "d"u8, "new"u8, TableZero.Record("new"u8, ""u8));

    [Fact]
    public void AnIndexOfExpiryThatDisagreesIsFound()
    {
        Finds("\"a\" expires, but is not in the index", "d"u8, "a"u8, TableZero.Record("a"u8, ""u8, 1, 99));
        Finds("the index of expiry has 1 records for 0 keys", "e"u8, [0, 0, 0, 0, 0, 1, 0, (byte)'a'], []);
    }

    [Fact]
    public void CollectionsThatDisagreeAreFound()
    {
        byte[] id = [0, 0, 0, 0, 0, 0, 0, 1];
        var head = TableZero.Seal("a"u8, [1, .. new byte[8], .. id, 0, 0, 0, 0, 0, 0, 0, 2]);
        Finds("collection 1 has -2 items more than its key says", "d"u8, "a"u8, head);
        Finds("collection 1 has items but no key", "c"u8, [.. id, (byte)'m', 1], [0]);
        Finds("too short for an item", "c"u8, "short"u8, [0]);
    }

    [Fact]
    public void RecordWhereNoneMayBeIsFound()
    {
        Finds("has a value of 1 bytes, too short for its head", "r"u8, "k"u8, [0]);
        Finds("sys holds an unknown record \"new\\x01\"", "sys"u8, "new\u0001"u8, [0]);
        Finds("too short for a bucket id", "x"u8, "short"u8, [0]);
    }

    [Fact]
    public void DamagedSystemRecordsAreFound()
    {
        Finds("the state record is absent or damaged", "sys"u8, "state"u8, [0]);
        Finds("the record of the databases is absent or damaged", "sys"u8, "databases"u8, [0]);
        Finds("no readable format record", "sys"u8, "format"u8, [0]);
    }

    [Fact]
    public void ShortenedFileIsFoundWithoutTouchingWhatIsMissing()
    {
        using var directory = Sound();
        using (var file = File.OpenWrite(Path.Combine(directory.Path, "data.mdb")))
        {
            file.SetLength(file.Length - 4096);
        }

        Assert.Contains("cut short", Assert.Single(DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings), StringComparison.Ordinal);
    }

    /// <summary>LMDB trusts each page. It would crash the process, or walk in circles.</summary>
    [Fact]
    public void DamagedPagesAreNamedBeforeLmdbReadsThem()
    {
        using var directory = Sound();
        var path = Path.Combine(directory.Path, "data.mdb");
        var sound = File.ReadAllBytes(path);
        var flaws = new SortedSet<string>(StringComparer.Ordinal);

        // The header of each page, and the place of its first node.
        for (var page = 2 * Environment.SystemPageSize; page < sound.Length; page += Environment.SystemPageSize)
        {
            for (var at = page; at < page + Lmdb.PageFile.HeaderBytes + sizeof(ushort); at++)
            {
                foreach (var bits in (byte[])[0x01, 0x80, 0xFF])
                {
                    byte[] spoilt = [.. sound];
                    spoilt[at] ^= bits;
                    File.WriteAllBytes(path, spoilt);
                    flaws.UnionWith(DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings.Select(static finding => finding.Split(": ")[^1]));
                }
            }
        }

        Assert.Superset(new SortedSet<string>(["another page is in its place", "its nodes have no place", "a node does not fit into it"]), flaws);
    }

    [Fact]
    public void AbsentAndForeignFilesAreFound()
    {
        using var directory = new DiskTestDirectory();
        var missing = Assert.Single(DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings);
        Assert.Contains("does not exist", missing, StringComparison.Ordinal);
        File.WriteAllBytes(Path.Combine(directory.Path, "data.mdb"), LayoutTests.Filled(1, 9000));
        var foreign = Assert.Single(DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings);
        Assert.Contains("not an LMDB file", foreign, StringComparison.Ordinal);
    }

    [Fact]
    public void FindingsAreListedUpToALimit()
    {
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, Options))
        {
            using var writer = disk.BeginWrite();
            for (var i = 0; i < 300; i++)
            {
                writer.Put([1, (byte)(i >> 8), (byte)i], [0x99]);
            }

            writer.Commit();
        }

        var findings = DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings;
        Assert.Equal(DiskVerifyReport.FindingsMax, findings.Count);
        Assert.Equal("and more", findings[^1]);
    }

    /// <summary>Five keys: the empty one, a short one, and three long ones in three buckets (ids 1 to 3).</summary>
    private static DiskTestDirectory Sound()
    {
        var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Options);
        using var writer = disk.BeginWrite();
        byte[][] keys =
            [[], [(byte)'a'], LayoutTests.Filled((byte)'l', 600), LayoutTests.Filled((byte)'m', 700), LayoutTests.Filled((byte)'m', 1200)];
        foreach (var key in keys)
        {
            writer.Put(key, TableZero.Record(key, "x"u8));
        }

        writer.SetCount(keys.Length);
        writer.SetState(new DiskState { AppliedIndex = 42, AppliedTerm = 3 });
        writer.Commit();
        return directory;
    }

    private static void Finds(string expected, ReadOnlySpan<byte> database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var directory = Sound();
        DiskKeyspaceTests.Raw(directory.Path, database, key, value);
        var findings = DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings;
        Assert.Contains(findings, finding => finding.Contains(expected, StringComparison.Ordinal));
    }
}
