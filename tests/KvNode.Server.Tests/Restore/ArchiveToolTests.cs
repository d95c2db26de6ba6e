using System.Text;
using KvNode.Archive.Format;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary><c>kvnode check</c>, <c>log</c> and <c>restore</c> on archives with keys, gaps and damage.</summary>
public sealed class ArchiveToolTests : LetterArchive
{
    [Theory]
    [InlineData("")]
    [InlineData("1")]
    public void CheckFindsEachObjectThatIsCutChangedSwappedOrGone(string key)
    {
        var keyFile = key.Length == 0 ? "" : KeyFile(key);
        if (key.Length > 0)
        {
            UseKey(key);
        }

        new HistoryLabel(FirstMs, 0, "here:1").Write(Store, Own);
        _ = (Backup(2), Log(3, 5), Log(6, 8));
        var newest = Backup(7);
        _ = Log(9, 11);
        End(11);
        Check(ExitCodes.Ok, "can be restored: entry 11", keyFile);
        Assert.EndsWith("\nsound\n", Said, StringComparison.Ordinal);

        var files = Directory.GetFiles(Store.Location, "*", SearchOption.AllDirectories);
        Assert.Equal(7, files.Length);
        foreach (var path in files)
        {
            var whole = File.ReadAllBytes(path);
            byte[][] harmed =
            [
                [], whole[..5], whole[..(whole.Length / 2)], whole[..^1], [.. whole, 0], new byte[whole.Length], File.ReadAllBytes(files.First(other => other != path)),
                .. new[] { 0, 13, 30, whole.Length - 1 }.Select(at => (byte[])[.. whole[..at], (byte)(whole[at] ^ 1), .. whole[(at + 1)..]]),
            ];
            foreach (var bytes in harmed)
            {
                File.WriteAllBytes(path, bytes);
                Check(ExitCodes.BadData, $"DAMAGE: {path}", keyFile);
            }

            File.Delete(path);
            if (!path.EndsWith(".bin", StringComparison.Ordinal) && !path.EndsWith("label", StringComparison.Ordinal))
            {
                Check(ExitCodes.BadData, "DAMAGE: ", keyFile);
            }

            File.WriteAllBytes(path, whole);
        }

        Inventory.Of(newest, [], 0).Write(Store, Own);
        Store.Delete(newest.Name);
        Check(ExitCodes.BadData, $"{newest.Name} has vanished", keyFile);
    }

    [Fact]
    public void CheckGoesOnBehindDamageAndSaysWhetherTheNewestStateIsLeft()
    {
        var (first, early, _, second, late) = (Backup(2), Log(3, 4), Log(5, 6), Backup(6), Log(7, 8));
        End(8);
        Flip(early.Name, ^9);
        Check(ExitCodes.BadData, "can be restored: entry 8");
        Flip(second.Name, ^9);
        Check(ExitCodes.BadData, "cannot be restored");
        Flip(early.Name, ^9);
        Check(ExitCodes.BadData, "can be restored: entry 8");
        Flip(late.Name, ^9);
        Flip(first.Name, ^9);
        Check(ExitCodes.BadData, "cannot be restored");
        Assert.All([first.Name, second.Name, late.Name], name => Assert.Contains(name, Said, StringComparison.Ordinal));
    }

    [Fact]
    public void CheckTakesNeitherAnEmptyPlaceForSoundNorABackupAheadOfTheLogForDamage()
    {
        Check(ExitCodes.NoInput, "has no archive");
        _ = Log(3, 4);
        End(4);
        Check(ExitCodes.BadData, "no complete full backup");
        _ = (Backup(2), Backup(7));
        Check(ExitCodes.Ok, "can be restored: entry 7");
        End(7);
        Check(ExitCodes.BadData, "a gap from entry 5 on");
        Assert.True(ArchiveCheck.IsMeant(new Invocation.Check(Store.Location, "")));
        Assert.False(ArchiveCheck.IsMeant(new Invocation.Check(LastDirectory, "")));
    }

    [Theory]
    [InlineData("", "there is no --backup-key-file")]
    [InlineData("2", "--backup-key-file has only")]
    public void AMissingOrWrongKeyIsNeitherDamageNorAnEmptyArchive(string key, string message)
    {
        UseKey("1");
        _ = (Backup(2), Log(3, 4));
        End(4);
        var keyFile = key.Length == 0 ? "" : KeyFile(key);
        Check(ExitCodes.Usage, message, keyFile);
        Assert.DoesNotContain("DAMAGE", Said, StringComparison.Ordinal);
        Refuse(ExitCodes.Usage, message, ToEnd with { KeyFile = keyFile });
        Assert.Empty(List(ExitCodes.Usage, message, new LogQuery(Store.Location) { KeyFile = keyFile }));
        Assert.Equal("abcd", Restore(ToEnd with { KeyFile = KeyFile("21") }));
    }

    [Fact]
    public void EachMomentComesBackAcrossChangesOfTheKey()
    {
        _ = (Backup(2), Log(3, 4));
        UseKey("1");
        _ = (Backup(4), Log(5, 6));
        UseKey("2");
        _ = (Backup(6), Log(7, 8));
        End(8);
        Assert.Equal("abcdefgh", Restore(ToEnd with { KeyFile = KeyFile("2") }));
        Refuse(ExitCodes.Usage, "has only", ToEnd with { KeyFile = KeyFile("2"), BeforeEntry = 6 });
        Assert.Equal("abcde", Restore(ToEnd with { KeyFile = KeyFile("21"), BeforeEntry = 6 }));
        Refuse(ExitCodes.Usage, "--allow-unencrypted", ToEnd with { KeyFile = KeyFile("21"), BeforeEntry = 4 });
        Assert.Equal("abc", Restore(ToEnd with { KeyFile = KeyFile("2"), BeforeEntry = 4, AllowsUnencrypted = true }));
        Check(ExitCodes.Ok, "objects from entry 2 to 4 are not encrypted", KeyFile("21"));
        Check(ExitCodes.Usage, "can be restored: entry 8", KeyFile("2"));
        Assert.Equal("345678", List(ExitCodes.Ok, "some segments are not encrypted", new LogQuery(Store.Location) { KeyFile = KeyFile("21") }));
    }

    [Fact]
    public void AForgedObjectInClearIsNotRestored()
    {
        var (_, clear) = (Log(2, 4), Backup(1));
        UseKey("1");
        var encrypted = Backup(2);
        End(4);
        Refuse(ExitCodes.Usage, "is not encrypted", ToEnd with { KeyFile = KeyFile("1") });
        Check(ExitCodes.Usage, "is not encrypted", KeyFile("1"));
        Refuse(ExitCodes.BadData, "an encrypted object of an archive", ToEnd with { From = Path.Join(Store.Location, encrypted.Name) });
        File.Copy(Path.Join(Store.Location, clear.Name), Path.Join(Store.Location, "state.bin"));
        Refuse(ExitCodes.Usage, "is not encrypted", ToEnd with { KeyFile = KeyFile("1") });
    }

    [Fact]
    public void LogFailsIfTheWantedTimeHasAHoleOrLiesOutside()
    {
        _ = (Backup(1), Log(2, 3), Log(6, 7), Backup(6));
        End(7);
        var all = new LogQuery(Store.Location);
        Assert.Equal("2367", List(ExitCodes.NoInput, "lacks the entries 4 to 5", all));
        Assert.Equal("67", List(ExitCodes.NoInput, "lacks the entries 4 to 5", all with { SinceMs = TimeOf(4) }));
        Assert.Equal("23", List(ExitCodes.Ok, "commands listed: 2", all with { UntilMs = TimeOf(3) + 500 }));
        Assert.Equal("23", List(ExitCodes.NoInput, "lacks the entries 4 to 5", all with { UntilMs = TimeOf(3) + 501 }));
        _ = Log(4, 5);
        Assert.Equal("234567", List(ExitCodes.NoInput, "--until is beyond the end", all with { UntilMs = TimeOf(9) }));
        Assert.Equal("234567", List(ExitCodes.NoInput, "--since is before the start", all with { SinceMs = FirstMs }));
        Assert.Empty(List(ExitCodes.Ok, "no entries", all with { SinceMs = TimeOf(7) + 500 }));
        Assert.Empty(List(ExitCodes.NoInput, "has nothing of that time", all with { SinceMs = TimeOf(7) + 501 }));
        Assert.Empty(List(ExitCodes.NoInput, "has nothing of that time", all with { UntilMs = FirstMs }));
        new StopNote(Node: 1, Applied: 7, Logged: 7, TimeOf(8), [(1, true)]).Write(Store, Own);
        Assert.Equal("234567", List(ExitCodes.Ok, "commands listed: 6", all with { UntilMs = TimeOf(9) }));
        End(9);
        Assert.Equal("234567", List(ExitCodes.NoInput, "lacks the entries 8 to 9", all));
    }

    [Fact]
    public void RestoreSaysThatTheEndIsMissingAndWhichHistoriesItPassesOver()
    {
        var later = Own with { Branch = 2 };
        new HistoryLabel(FirstMs, 0, "here:1").Write(Store, Own);
        new HistoryLabel(TimeOf(20), 0, "here:1").Write(Store, later);
        _ = (Backup(2), Log(3, 6), Backup(3, later));
        Assert.Equal("abc", Restore(ToEnd));
        Assert.Contains($"not chosen, see --history: {Own}", Said, StringComparison.Ordinal);
        Assert.Contains("last segments may be missing", Said, StringComparison.Ordinal);
    }

    [Fact]
    public void LogListsTheHistoriesBeforeARestoreToo()
    {
        var restored = new HistoryId(0xB2, 1);
        new HistoryLabel(TimeOf(1), 0, "here:1").Write(Store, Own);
        new HistoryLabel(TimeOf(7), Own.Cluster, "here:1").Write(Store, restored);
        _ = (Backup(1), Log(2, 5), Backup(7, restored), Log(8, 9, restored));
        var all = new LogQuery(Store.Location);
        Assert.Equal("234589", List(ExitCodes.Ok, $"{Own} does not end with a clean shutdown", all));
        Assert.Equal("4589", List(ExitCodes.Ok, $"history {Own}", all with { SinceMs = TimeOf(4) }));
        Assert.Equal("89", List(ExitCodes.Ok, $"--history chooses: {Own}", all with { SinceMs = TimeOf(6) }));
        Assert.Equal("89", List(ExitCodes.Ok, $"--history chooses: {Own}", all with { History = $"{restored}" }));
        Assert.Equal("23", List(ExitCodes.Ok, $"--history chooses: {restored}", all with { UntilMs = TimeOf(3) }));
    }

    [Fact]
    public void LogFailsIfRetentionHasDeletedAPartOfTheWantedTime()
    {
        new HistoryLabel(TimeOf(-3600), 0, "here:1").Write(Store, Own);
        _ = (Backup(2), Log(3, 4));
        var all = new LogQuery(Store.Location);
        Assert.Equal("34", List(ExitCodes.Ok, "commands listed: 2", all));
        Assert.Equal("34", List(ExitCodes.NoInput, "no longer has its writes before", all with { SinceMs = FirstMs }));
        _ = (Backup(1, clockMs: 0), Log(2, 2));
        Assert.Equal("234", List(ExitCodes.Ok, "commands listed: 3", all with { SinceMs = FirstMs }));
    }

    [Fact]
    public void ASecondRestoreOnAClockThatIsBehindSkipsTheRevisionsOfTheFirst()
    {
        const long AheadMs = 3_000_000_000_000;
        new HistoryLabel(AheadMs, Own.Cluster, "here:1").Write(Store, new HistoryId(0xB2, 1));
        new HistoryLabel(AheadMs + 1, 0, "stranger:1").Write(Store, new HistoryId(0xC3, 1));
        _ = Backup(2);
        Assert.Equal("ab", Restore(ToEnd with { History = $"{Own}" }));
        Assert.Contains($"the bound for {KvNode.Archive.Moment.Text(AheadMs)}", Said, StringComparison.Ordinal);
    }

    [Fact]
    public void NoMessageDatesAnArchiveOfANewCluster1970()
    {
        _ = (Backup(1, clockMs: 0), Backup(4, clockMs: 0), Log(2, 3, new HistoryId(0xB2, 1)));
        Check(ExitCodes.BadData, "a gap from entry 2 on");
        Assert.DoesNotContain("1970-01", Said, StringComparison.Ordinal);
    }

    [Fact]
    public void LogNotesThatLinesRepeatPostponedWrites()
    {
        _ = (Backup(1), Segment.Write(Store, Own, 1, [Paced(2, "FUNCTION FLUSH;INCR a;INCR b"), Paced(3, "INCR a;INCR b", repeats: true)], 0));
        Assert.Equal("22233", List(ExitCodes.Ok, "up to 2 of these lines repeat a write", new LogQuery(Store.Location)));
    }

    [Fact]
    public void CheckAndLogNameAShardWithSlotsThatHasNoHistory()
    {
        _ = (Backup(1), Log(2, 3));
        End(3);
        new ShardNote([5], [6], "0-16383").Write(Store, Own);
        Check(ExitCodes.Ok, "has no history here. The other shards have all hashed slots\nsound\n");
        new ShardNote([5], [6], "0-99").Write(Store, Own);
        Check(ExitCodes.NoInput, $"shard {6:x16} has no history here, and no history has the slots 100-16383");
        Assert.EndsWith("\nincomplete\n", Said, StringComparison.Ordinal);
        Assert.Equal("23", List(ExitCodes.NoInput, $"not whole: shard {6:x16} has no history", new LogQuery(Store.Location)));
        Assert.Equal("23", List(ExitCodes.Ok, "", new LogQuery(Store.Location) { History = $"{Own}" }));
    }

    /// <summary>The second shard comes at second 4, and is drained at second 6. It may have stopped before it could note that.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void LogReadsAllShardsAndMissesNothingOutsideTheLifeOfOne(bool hasNoted)
    {
        var drained = new HistoryId(0xA0, 1);
        _ = (Backup(1), Log(2, 9), Backup(4, drained), Log(5, 6, drained));
        new ShardNote([5], [], "0-16383").Write(Store, Own);
        new ShardNote([6], hasNoted ? [] : [5], "").Write(Store, drained);
        var query = new LogQuery(Store.Location);
        Assert.Equal("2345678956", List(ExitCodes.Ok, $"history {drained}", query));
        Assert.Equal("34567856", List(ExitCodes.Ok, "", query with { SinceMs = TimeOf(3), UntilMs = TimeOf(8) }));
        Assert.Equal("89", List(ExitCodes.Ok, "", query with { SinceMs = TimeOf(8) }));
        Assert.Equal(Letters[..9], Restore(ToEnd));
    }

    private void Check(int exitCode, string message, string keyFile = "") => Run(exitCode, message, output =>
    {
        using var tool = new ArchiveCheck(new Invocation.Check(Store.Location, "") { KeyFile = keyFile }, output);
        return tool.Run();
    });

    /// <returns>The indexes of the listed commands.</returns>
    private string List(int exitCode, string message, LogQuery query)
    {
        using var lines = new MemoryStream();
        Run(exitCode, message, notes =>
        {
            using var tool = new LogTool(query, lines, notes);
            return tool.Run();
        });
        return string.Concat(Encoding.UTF8.GetString(lines.ToArray()).Split('\n').Select(static line => line.Split('\t')[0]));
    }

    private void Run(int exitCode, string message, Func<TextWriter, int> tool)
    {
        using var output = new StringWriter();
        var code = 0;
        var failure = Record.Exception(() => code = tool(output)) is { } e ? Failure.Of(e) : null;
        Said = output + failure?.Message;
        Assert.True((failure?.ExitCode ?? code) == exitCode && Said.Contains(message, StringComparison.Ordinal), $"exit code {failure?.ExitCode ?? code}: {Said}");
    }
}
