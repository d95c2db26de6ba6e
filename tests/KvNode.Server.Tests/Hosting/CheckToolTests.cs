using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Tools;
using KvNode.Storage;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary><c>kvnode check</c> on the files of a real node: sound, then damaged in one place at a time.</summary>
public sealed partial class CheckToolTests : IDisposable
{
    private const uint Nobody = 65_534;

    private readonly TempDirectory _directory = new("check");

    /// <summary>Lets the calling thread open files as another user, if it is root's. For others nothing changes.</summary>
    /// <returns>The user of before.</returns>
    [LibraryImport("libc", EntryPoint = "setfsuid")]
    private static partial uint SetFileUser(uint user);

    private void SetRights(UnixFileMode mode)
    {
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(Data, mode);
        }
    }

    private string Data => _directory.Sub("data");

    private string Log => _directory.Sub("log");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task StoppedNodeIsSoundAndWhatItHoldsIsSaid()
    {
        await RunNodeAsync();
        var (code, text) = Check();
        Assert.Equal(ExitCodes.Ok, code);
        Assert.Contains("store: 3 keys", text, StringComparison.Ordinal);
        Assert.Matches("(?m)^snapshot 2-[0-9]+-[0-9]+: 3 keys in [0-9]+ bytes$", text);
        Assert.EndsWith("\nsound\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task IndexesAndSettingsAreNoKeys()
    {
        string[] commands = ["FT.CREATE i ON JSON SCHEMA $.a NUMERIC", "JSON.SET j $ {\"a\":1}", "CONFIG SET maxmemory 1gb", "RAFTSNAPSHOT"];
        await RunNodeAsync(Data, Log, client => Assert.All(commands, command => Assert.Equal("+OK", client.Text([.. command.Split(' ')]))));
        Assert.Matches("(?s)store: 1 keys.*snapshot [-0-9]+: 1 keys", Check().Text);
    }

    [Fact]
    public async Task CheckChangesNothing()
    {
        await RunNodeAsync();
        var before = Picture();
        _ = Check();
        Assert.Equal(before, Picture());
    }

    /// <summary>To another user all files seem to be missing. He must not be told to give up the node's log.</summary>
    [Fact]
    public async Task AClosedDirectoryIsNotCalledMissing()
    {
        await RunNodeAsync();
        SetRights(UnixFileMode.None);
        var user = SetFileUser(Nobody);
        try
        {
            Assert.Equal(ExitCodes.NoPermission, Failure.Of(Assert.ThrowsAny<Exception>(() => Check())).ExitCode);
            Assert.Equal(
                ExitCodes.NoPermission,
                Failure.Of(Assert.ThrowsAny<Exception>(() => RecoverTool.Run(Data, Log, "n:1", TextWriter.Null))).ExitCode);
        }
        finally
        {
            _ = SetFileUser(user);
            SetRights(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }
    }

    [Theory]
    [InlineData("data", "data.mdb")]
    [InlineData("data", "state.bin")]
    [InlineData("data", "meta.json")]
    [InlineData("log", "*.wal")]
    public async Task DamagedFileIsFoundAndNamed(string place, string pattern)
    {
        await RunNodeAsync();
        Spoil(place, pattern);
        var (code, text) = Check();
        Assert.Equal(ExitCodes.BadData, code);
        Assert.EndsWith("\ndamaged\n", text, StringComparison.Ordinal);
    }

    /// <summary>The log's disk is not mounted, or another node's is, or the data directory's is not: check and start say the same.</summary>
    [Theory]
    [InlineData("no log")]
    [InlineData("an empty log directory")]
    [InlineData("another node's log")]
    [InlineData("no identity")]
    public async Task WhatDoesNotBelongTogetherIsSaidAsByAStart(string what)
    {
        await RunNodeAsync();
        switch (what)
        {
            case "no log":
                Directory.Delete(Path.Combine(Log, "wal"), recursive: true);
                break;
            case "an empty log directory":
                Array.ForEach(Directory.GetFiles(Path.Combine(Log, "wal")), File.Delete);
                break;
            case "another node's log":
                Directory.Delete(Log, recursive: true);
                await RunNodeAsync(_directory.Sub("other"), Log, static _ => { });
                break;
            default:
                File.Delete(Path.Combine(Data, "identity"));
                break;
        }

        int code;
        string text;
        try
        {
            (code, text) = Check();
            Assert.EndsWith("\ndamaged\n", text, StringComparison.Ordinal);
        }
        catch (DirectoryNotFoundException missing)
        {
            (code, text) = (ExitCodes.NoInput, missing.Message);
        }

        var refusal = Failure.Of(await Assert.ThrowsAnyAsync<IOException>(() => RunNodeAsync()));
        Assert.Equal(refusal.ExitCode, code);
        Assert.Equal(what.EndsWith("directory", StringComparison.Ordinal) || what == "no log" ? ExitCodes.NoInput : ExitCodes.BadData, code);
        Assert.Contains(refusal.Message.Split(". ", 2)[1].Split(" is lost for good")[0], text, StringComparison.Ordinal);
        Assert.Contains("joins it again after kvnode set-aside", text, StringComparison.Ordinal);

        // A recovery makes a missing part anew, but takes no foreign one.
        Assert.Equal(what == "another node's log", Record.Exception(() => RecoverTool.Run(Data, Log, "n:1", TextWriter.Null)) is IOException);
    }

    [Fact]
    public async Task ACrashBetweenASnapshotsInstallAndTheLogsMarkerIsSoundAndMendedByTheNextStart()
    {
        await LeaveASnapshotInstalledAndTheLogUntoldAsync();
        var before = Picture();
        var (code, text) = Check();
        Assert.Matches(
            @"(?m)^log: ends at \d+@\d+, the store took over a snapshot of \d+@\d+: the log restarts there at the next start$", text);
        Assert.EndsWith("\nsound\n", text, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Ok, code);
        Assert.Equal(before, Picture());

        await RunNodeAsync(Data, Log, static client => Assert.Equal("\"later\"", client.Text("GET", "d")));
        (code, text) = Check();
        Assert.Matches(@"(?m)^log: continues the store, which has applied \d+@\d+$", text);
        Assert.Equal(ExitCodes.Ok, code);
    }

    [Theory]
    [InlineData("data", "data.mdb")]
    [InlineData("data", "state.bin")]
    [InlineData("log", "*.wal")]
    public async Task DamageBesideASnapshotThatTheLogIsUntoldOfIsDamage(string place, string pattern)
    {
        await LeaveASnapshotInstalledAndTheLogUntoldAsync();
        Spoil(place, pattern);
        var (code, text) = Check();
        Assert.Equal(ExitCodes.BadData, code);
        Assert.EndsWith("\ndamaged\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task RunningNodeIsNotChecked()
    {
        await RunNodeAsync(_ => Assert.Throws<DirectoryLockedException>(() => Check()));
        await RunNodeAsync(_ => Assert.Throws<DirectoryLockedException>(() => CheckTool.Run(Data, logDirectory: Data, TextWriter.Null)));
    }

    [Fact]
    public void WhereThereIsNoNodeNothingIsMade()
    {
        Assert.ThrowsAny<DirectoryNotFoundException>(() => Check());
        Directory.CreateDirectory(Data);
        Directory.CreateDirectory(Log);
        Assert.ThrowsAny<DirectoryNotFoundException>(() => Check());
        Assert.Empty(Directory.GetFileSystemEntries(Data));
        Assert.Empty(Directory.GetFileSystemEntries(Log));
    }

    private (int Code, string Text) Check()
    {
        using var output = new StringWriter();
        var code = CheckTool.Run(Data, Log, output);
        return (code, output.ToString());
    }

    private void Spoil(string place, string pattern)
    {
        var file = Directory.GetFiles(_directory.Sub(place), pattern, SearchOption.AllDirectories).Order(StringComparer.Ordinal).First();
        using var stream = new FileStream(file, FileMode.Open);
        // The front of a file is in use in all four formats.
        stream.Write(Encoding.ASCII.GetBytes(new string('x', 64)));
    }

    /// <summary>
    /// What a crash leaves that comes after the state of a received snapshot is durable and before the log says so: the
    /// snapshot is that of a copy of the node, which went on for a while.
    /// </summary>
    private async Task LeaveASnapshotInstalledAndTheLogUntoldAsync()
    {
        await RunNodeAsync();
        var (laterData, laterLog) = (_directory.Sub("later-data"), _directory.Sub("later-log"));
        Copy(Data, laterData);
        Copy(Log, laterLog);
        await RunNodeAsync(laterData, laterLog, static client => Assert.Equal("+OK", client.Text("SET", "d", "later")));

        using var from = OpenStore(laterData);
        using var source = Machine(from);
        using var snapshot = source.OpenSnapshot();
        using var to = OpenStore(Data);
        using var target = Machine(to);
        using var restore = target.CreateRestore(snapshot.Meta);
        var chunk = new byte[4096];
        for (int count; (count = snapshot.Read(chunk)) > 0;)
        {
            restore.Write(chunk.AsSpan(0, count));
        }

        restore.Complete();
        restore.Commit();
    }

    private static Store OpenStore(string directory) =>
        Store.Open(directory, new StoreOptions { Layouts = DataTypes.Layouts, Fatal = static e => throw new InvalidOperationException("the store gave up", e) });

    private static KvStateMachine Machine(Store store) =>
        new(store, new Executor(CommandTable.Default, new ServerStats()));

    private static void Copy(string from, string to)
    {
        foreach (var file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            var copy = Path.Combine(to, Path.GetRelativePath(from, file));
            _ = Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }

    /// <summary>Starts a node, writes three keys and a snapshot, and stops it.</summary>
    private Task RunNodeAsync(Action<RespClient>? meanwhile = null) => RunNodeAsync(Data, Log, client =>
    {
        Assert.Equal("+OK", client.Text("MSET", "a", "1", "b", "2", "c", "3"));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        meanwhile?.Invoke(client);
    });

    private static async Task RunNodeAsync(string data, string log, Action<RespClient> meanwhile)
    {
        string[] arguments = ["--addr", "127.0.0.1:0", "--data", data, "--log-dir", log, "--wal-segment-size", "1mb"];
        await using var node = await LibraryNode.StartAsync(arguments, NullLogger.Instance, CancellationToken.None);
        using var client = new RespClient(node.EndPoint);
        meanwhile(client);
    }

    /// <summary>Every file but the lock files, with its size and content's hash.</summary>
    private string Picture() => string.Join('\n', Directory.GetFiles(_directory.Path, "*", SearchOption.AllDirectories)
        .Where(static file => Path.GetFileName(file) != "LOCK")
        .Order(StringComparer.Ordinal)
        .Select(static file => $"{file} {Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(File.ReadAllBytes(file)))}"));
}
