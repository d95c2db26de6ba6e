namespace KvNode.Conformance.Front;

/// <summary>The pages of SCAN over shards. The class has shards of its own, because the deleted keys of other tests can shorten a page, or add an empty one.</summary>
public sealed class FrontScanPageTests(FrontFixture fixture) : IClassFixture<FrontFixture>
{
    [Theory]
    [InlineData("SCAN {0}", 10)]
    [InlineData("SCAN {0} COUNT 1", 1)]
    [InlineData("SCAN {0} count 3 MATCH * COUNT 50", 50)]
    [InlineData("SCAN {0} COUNT 1199", 1199)]
    public void EachPageOfAScanHasCountKeysAsAtOneNode(string command, int count)
    {
        // The scan is long enough to ask for the size of the database, and one shard has far more keys than the others.
        fixture.Reset(isLoose: true);
        var front = fixture.Shards.Front();
        var keys = Enumerable.Range(0, 1200).Select(static number => number < 800 ? $"{{a}}{number}" : $"key:{number}");
        front.Expect($"MSET {string.Join(' ', keys.Select(static key => $"{key} 1"))}", "+OK");
        List<string[]> pages = [];
        var cursor = "0";
        do
        {
            _ = front.Post(command.Replace("{0}", cursor, StringComparison.Ordinal));
            var page = front.Read();
            cursor = page[0].Text;
            pages.Add([.. page[1].Texts()]);
        }
        while (cursor != "0" && pages.Count <= 1200);

        Assert.Equal(front.Call("KEYS", "*").Texts().Chunk(count), pages);
    }
}
