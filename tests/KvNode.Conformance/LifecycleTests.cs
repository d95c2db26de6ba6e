using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Starting, stopping, restarting and refusing to start.</summary>
public sealed class LifecycleTests : IDisposable
{
    private readonly TempDirectory _directory = new("lifecycle");

    private string Data => _directory.Sub("data");

    public void Dispose() => _directory.Dispose();

    /// <summary>They hold all values, and the hashes of passwords.</summary>
    [Fact]
    public void TheFilesAreClosedToOtherUsers()
    {
        const UnixFileMode others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;
        using var node = NodeProcess.Start(Data);
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "1"));
        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var all = Directory.GetFileSystemEntries(Data, "*", SearchOption.AllDirectories);
        Assert.Contains(all, static path => path.EndsWith("state.bin", StringComparison.Ordinal));
        Assert.All(all, static path => Assert.True(OperatingSystem.IsWindows()
            || (File.GetUnixFileMode(path) & others) == UnixFileMode.None, path));
    }

    [Theory]
    [InlineData("SHUTDOWN")]
    [InlineData("SHUTDOWN NOSAVE")]
    [InlineData("shutdown save")]
    [InlineData("signal 15")]
    [InlineData("signal 2")]
    public void CleanStopExitsZeroAndEverythingIsThereAgain(string how)
    {
        using var node = NodeProcess.Start(Data);
        using var client = node.Connect();
        for (var i = 0; i < 500; i++)
        {
            client.Send("SET", $"k{i:d3}", $"v{i}");
        }

        client.Send("DEL", "k000");
        client.Flush();
        for (var i = 0; i < 501; i++)
        {
            Assert.False(client.Read().IsError);
        }

        var words = how.Split(' ');
        if (words[0] == "signal")
        {
            node.Process.Signal(int.Parse(words[1]));
        }
        else
        {
            client.Send([.. words.Select(static word => (RespArgument)word)]);
            client.Flush();
            Assert.DoesNotContain("-ERR", System.Text.Encoding.ASCII.GetString(client.ReadToEnd()), StringComparison.Ordinal);
        }

        Assert.Equal(ExitCodes.Success, node.WaitForExit());
        using var again = node.Restart();
        using var reader = again.Connect();
        Assert.Equal(":499", reader.Text("DBSIZE"));
        Assert.Equal("[\"k001\", \"v1\"]", reader.Text("KEYS", "*", "LIMIT", "1", "WITHVALUES"));
    }

    [Fact]
    public void AStopClosesABlockedClientWithoutAReply()
    {
        using var node = NodeProcess.Start(Data);
        using var worker = node.Connect();
        using var other = node.Connect();
        worker.Send("BLPOP", "jobs", "0");
        worker.Flush();
        Assert.True(SpinWait.SpinUntil(() => other.Call("INFO", "clients").Text.Contains("\nblocked_clients:1\r", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Assert.Empty(worker.ReadToEnd());
    }

    [Fact]
    public void SigtermUnderLoadExitsZeroAndLosesNoAnsweredWrite()
    {
        Seeds.Run(nameof(SigtermUnderLoadExitsZeroAndLosesNoAnsweredWrite), random =>
        {
            var load = new WriteLoad(8, random);
            using var node = NodeProcess.Start(Data);
            load.Start(node.Port);
            WaitForAnswers(load, 2000);
            Assert.Equal(ExitCodes.Success, node.Terminate());
            load.Join();
            using var again = node.Restart();
            Assert.True(load.Verify(again.Port) > 0);
        });
    }

    [Fact]
    public void RestartKeepsIndexesGrowingAndKeysInOrder()
    {
        long before;
        using (var node = NodeProcess.Start(Data))
        {
            using var client = node.Connect();
            Assert.Equal("+OK", client.Text("MSET", "b", "2", "a", "1", "c", "3"));
            before = long.Parse(client.Call("RAFTSTATS").Field("applied_index")!.Text);
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        using var again = NodeProcess.Start(Data);
        using var reader = again.Connect();
        Assert.Equal("[\"a\", \"b\", \"c\"]", reader.Text("KEYS", "*"));
        Assert.True(long.Parse(reader.Call("RAFTSTATS").Field("applied_index")!.Text) >= before);
        Assert.Equal("\"Leader\"", reader.Text("RAFTSTATE"));
    }

    [Fact]
    public void SecondProcessOnTheSameDirectoryIsRefusedAndTheFirstGoesOn()
    {
        using var first = NodeProcess.Start(Data);
        using var client = first.Connect();
        Assert.Equal("+OK", client.Text("SET", "a", "1"));
        using var second = NodeProcess.Spawn(first.Options, Ports.Free());
        Assert.Equal(ExitCodes.InUse, second.WaitForExit());
        Assert.Contains(Data, second.ErrorText, StringComparison.Ordinal);
        Assert.DoesNotContain("   at ", second.ErrorText, StringComparison.Ordinal);
        Assert.Equal("\"1\"", client.Text("GET", "a"));
        Assert.Equal("+OK", client.Text("SET", "a", "2"));
    }

    [Fact]
    public void PortInUseIsSaidAndNothingIsBegun()
    {
        using var first = NodeProcess.Start(Data);
        var other = first.Options with { DataDirectory = _directory.Sub("other") };
        using (var second = NodeProcess.Spawn(other, first.Port))
        {
            Assert.Equal(ExitCodes.InUse, second.WaitForExit());
            Assert.Contains("in use", second.ErrorText, StringComparison.OrdinalIgnoreCase);
            Assert.Contains($"{first.Port}", second.ErrorText, StringComparison.Ordinal);
            // A node of a cluster of its own, with an identity, would not join another one later.
            Assert.False(Directory.Exists(other.DataDirectory));
        }

        using var third = NodeProcess.Start(other);
        using var client = third.Connect();
        Assert.Equal("+PONG", client.Text("PING"));
    }

    [Theory]
    [InlineData("--nosuch", "--nosuch")]
    [InlineData("--durability hgh", "durability")]
    [InlineData("--durability", "durability")]
    [InlineData("--consistency maybe", "consistency")]
    [InlineData("--addr nowhere", "addr")]
    [InlineData("--addr 127.0.0.1:99999", "99999")]
    [InlineData("--max-value 513mb", "max-value")]
    [InlineData("--max-value lots", "max-value")]
    [InlineData("--max-clients -1", "max-clients")]
    [InlineData("--join :4920", "--join")]
    [InlineData("stray", "stray")]
    [InlineData("check", "DIR")]
    public void WrongCommandLineExits64AndNamesTheFault(string arguments, string named)
    {
        var result = Tool.Run(Repository.NodeBinary, arguments.Split(' '));
        Assert.Equal(ExitCodes.Usage, result.ExitCode);
        Assert.Contains(named, result.Errors, StringComparison.OrdinalIgnoreCase);
        Assert.Empty(result.Output);
    }

    [Theory]
    [InlineData("KVNODE_DURABILITY", "hgh")]
    [InlineData("KVNODE_MAX_VALUE", "x")]
    public void WrongEnvironmentExits64AndNamesTheVariable(string variable, string value)
    {
        using var node = NodeProcess.Spawn(
            new NodeOptions
            {
                DataDirectory = Data,
                Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [variable] = value },
            },
            Ports.Free());
        Assert.Equal(ExitCodes.Usage, node.WaitForExit());
        Assert.Contains(variable, node.ErrorText, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Data));
    }

    [Fact]
    public void EnvironmentVariablesAreFlags()
    {
        using var node = NodeProcess.Start(new NodeOptions
        {
            DataDirectory = Data,
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["KVNODE_MAX_VALUE"] = "2kb",
                ["KVNODE_LOG_DIR"] = _directory.Sub("log"),
            },
        });
        using var client = node.Connect();
        Assert.StartsWith("-ERR", client.Text("SET", "a", new byte[3000]), StringComparison.Ordinal);
        Assert.NotEmpty(Directory.EnumerateFileSystemEntries(_directory.Sub("log")));
    }

    [Theory]
    [InlineData("--help", "--durability")]
    [InlineData("-h", "--parse-snapshot")]
    [InlineData("--version", "kvnode")]
    public void HelpAndVersionExitZero(string argument, string expected)
    {
        var result = Tool.Run(Repository.NodeBinary, [argument]);
        Assert.Equal(ExitCodes.Success, result.ExitCode);
        Assert.Contains(expected, result.Text, StringComparison.Ordinal);
        Assert.Empty(result.Errors);
    }

    [Fact]
    public void OneDashFlagsOfTheOriginalWork()
    {
        var port = Ports.Free();
        using var process = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = [$"-addr=127.0.0.1:{port}", "-data", Data, "-durability=medium"],
        });
        WaitForPort(process, port);
        using var client = new RespClient(port);
        Assert.Equal("+OK", client.Text("SET", "a", "1"));
        process.Signal(Posix.SignalTerminate);
        Assert.Equal(ExitCodes.Success, process.WaitForExit(TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public void StartUpSaysVersionAddressDirectoryIndexAndDurability()
    {
        using (var node = NodeProcess.Start(Data))
        {
            using var client = node.Connect();
            _ = client.Call("SET", "a", "1");
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        using var again = NodeProcess.Start(Data, "--durability", "medium");
        var said = again.LogWith("Listening on") + again.Process.OutputText;
        string[] parts = [Tool.Run(Repository.NodeBinary, ["--version"]).Text.Trim(), $"127.0.0.1:{again.Port}", Data, "medium", "1 keys up to entry"];
        Assert.All(parts, part => Assert.Contains(part, said, StringComparison.OrdinalIgnoreCase));
        Assert.True(said.Split('\n').Length < 20, said);
    }

    [Fact]
    public void CommandsAreNeverLogged()
    {
        using var node = NodeProcess.Start(Data);
        using var client = node.Connect();
        var before = node.LogWith("Listening on").Length + node.Process.OutputText.Length;
        for (var i = 0; i < 2000; i++)
        {
            client.Send("SET", "hushkey", "hushvalue");
            client.Send("NOSUCHCOMMAND", "hushkey");
        }

        client.Flush();
        for (var i = 0; i < 4000; i++)
        {
            _ = client.Read();
        }

        Assert.Equal(ExitCodes.Success, node.Terminate());
        var said = node.ErrorText + node.Process.OutputText;
        Assert.DoesNotContain("hush", said, StringComparison.Ordinal);
        Assert.True(said.Length - before < 4000, said);
    }

    [Theory]
    [InlineData("env")]
    [InlineData("nohup")]
    public void AHangUpIsHeardAndEndsNothing(string launcher)
    {
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = Data, Launcher = [launcher] });
        using var client = node.Connect();
        node.Process.Signal(Posix.SignalHangUp);
        _ = node.LogWith("SIGHUP");
        Assert.Equal("+PONG", client.Text("PING"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    [Fact]
    public void ARecoveryByRootLeavesFilesThatTheNodesUserCanOpen()
    {
        if (Posix.EffectiveUserId() != 0)
        {
            TestSkip.Because("only root can give files away");
        }

        const string Nobody = "65534";
        using (var node = NodeProcess.Start(Data))
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        File.Delete(Path.Combine(Data, "identity.draft"));
        _ = Tool.RunOk("chown", ["-R", Nobody, Data]);

        // The tool goes on as this user, who must be able to get there.
        _ = Tool.RunOk("chmod", ["a+rx", Path.GetDirectoryName(Data)!]);

        // That user need not be able to read the program's assemblies.
        using var home = new TempDirectory("home");
        var program = Repository.UnconfinedNodeBinary;
        if (File.Exists(program + ".dll"))
        {
            _ = Tool.RunOk("cp", ["-rT", Path.GetDirectoryName(program)!, home.Path]);
            program = home.Sub("kvnode");
        }

        _ = Tool.RunOk(program, ["recover", "--force-new-cluster", "--data", Data]);
        Assert.Equal("", Tool.RunOk("find", [Data, "!", "-user", Nobody]).Text);
    }

    [Fact]
    public void CheckOfAStoppedNodeIsCleanAndOfARunningOneIsRefused()
    {
        using var node = NodeProcess.Start(Data);
        using (var client = node.Connect())
        {
            Assert.Equal("+OK", client.Text("MSET", "a", "1", "b", "2"));
            Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        }

        var running = Tool.Run(Repository.NodeBinary, ["check", Data]);
        Assert.Equal(ExitCodes.InUse, running.ExitCode);
        node.Kill9();
        var stopped = Tool.Run(Repository.NodeBinary, ["check", Data]);
        Assert.True(stopped.ExitCode == ExitCodes.Success, stopped.Errors + stopped.Text);
        Assert.NotEmpty(stopped.Text);
        Assert.Equal(ExitCodes.NoInput, Tool.Run(Repository.NodeBinary, ["check", _directory.Sub("nowhere")]).ExitCode);
    }

    [Fact]
    public void ANodeWhoseLogDirectoryIsForgottenEndsAndSaysWhatToDo()
    {
        var log = _directory.Sub("log");
        using (var node = NodeProcess.Start(Data, "--log-dir", log))
        {
            using var client = node.Connect();
            Assert.Equal("+OK", client.Text("SET", "a", "1"));
            node.Kill9();
        }

        var refused = Assert.Throws<NodeStartException>(() => NodeProcess.Start(Data));
        Assert.Equal(ExitCodes.NoInput, refused.ExitCode);
        Assert.Contains("correct --log-dir", refused.Message, StringComparison.Ordinal);
        var check = Tool.Run(Repository.NodeBinary, ["check", Data]);
        Assert.Equal(ExitCodes.NoInput, check.ExitCode);
        Assert.Contains("correct --log-dir", check.Errors, StringComparison.Ordinal);

        using var again = NodeProcess.Start(Data, "--log-dir", log);
        using var reader = again.Connect();
        Assert.Equal("\"1\"", reader.Text("GET", "a"));
    }

    [Theory]
    [InlineData("high")]
    [InlineData("medium")]
    [InlineData("low")]
    public void EveryDurabilitySurvivesKill9(string durability)
    {
        using var node = NodeProcess.Start(Data, "--durability", durability);
        using var client = node.Connect();
        for (var i = 0; i < 200; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"k{i}", "v"));
        }

        node.Kill9();
        using var again = node.Restart();
        using var reader = again.Connect();
        Assert.Equal(":200", reader.Text("DBSIZE"));
    }

    private static void WaitForAnswers(WriteLoad load, int answers)
    {
        var clock = System.Diagnostics.Stopwatch.StartNew();
        while (load.Answered < answers)
        {
            Assert.True(clock.Elapsed < TimeSpan.FromSeconds(60), "the load makes no progress");
            Thread.Sleep(5);
        }
    }

    private static void WaitForPort(ChildProcess process, int port)
    {
        var clock = System.Diagnostics.Stopwatch.StartNew();
        while (true)
        {
            try
            {
                using var client = new RespClient(port);
                Assert.True(SpinWait.SpinUntil(() => client.Text("PING") == "+PONG", TimeSpan.FromSeconds(60)), "the node does not end its loading");
                return;
            }
            catch (Exception e) when (e is System.Net.Sockets.SocketException or IOException)
            {
                // A slow start answers -LOADING, and closes these connections when it is ready.
                Assert.False(process.HasExited, process.ErrorText);
                Assert.True(clock.Elapsed < TimeSpan.FromSeconds(90), "the node does not listen");
                Thread.Sleep(20);
            }
        }
    }
}
