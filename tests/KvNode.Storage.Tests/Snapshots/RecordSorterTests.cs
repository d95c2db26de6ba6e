using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class RecordSorterTests : IDisposable
{
    private readonly TempDirectory _directory = new("sorter");

    public void Dispose() => _directory.Dispose();

    /// <summary>Some records are empty, and some are longer than any buffer.</summary>
    [Theory]
    [InlineData(0, 100_000)]
    [InlineData(50, 1)]
    [InlineData(5000, 100_000)]
    [InlineData(5000, int.MaxValue)]
    public void RecordsComeBackInOrderFromAnyNumberOfRuns(int count, int memoryBytes) => Seeds.Run(nameof(RecordsComeBackInOrderFromAnyNumberOfRuns), random =>
    {
        var records = new List<byte[]>();
        using var sorter = new RecordSorter(_directory.Path, memoryBytes);
        for (var i = 0; i < count; i++)
        {
            records.Add(new byte[random.Next(random.Next(200) == 0 ? 140_000 : 40)]);
            random.NextBytes(records[^1]);
            sorter.Add(records[^1]);
        }

        records.Sort(KeyComparer.Instance);
        Assert.Equal(records, [.. sorter.Sort().Select(static record => record.ToArray())], KeyComparer.Instance);
        Assert.Empty(Directory.GetFiles(_directory.Path));
    });
}
