using System.Reflection;
using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>Several nodes may run in a process that belongs to another program.</summary>
public sealed class ProcessStateTests
{
    private const string Scratch = "a thread's scratch space, which each use resets";
    private const string OfThread = "it describes its thread";
    private const string PureCache = "a cache of a pure function";
    private const string Constant = "nobody changes it after its initializer";

    /// <summary>Anything else belongs into a field of the node, or into a <see cref="PerNode{T}"/>.</summary>
    private static readonly Dictionary<string, string> OfProcess = new(StringComparer.Ordinal)
    {
        ["NodeScope.OfProcess"] = "the scope of the program",
        ["NodeScope.s_hasGuests"] = "it only spares the program a lookup",
        ["NodeScope.s_slots"] = "it numbers fields, alike for all nodes",
        ["ClusterState.s_slots"] = "it numbers types, alike for all nodes",
        ["CommandTable.s_default"] = "it is set once, and the rows count for each node",
        ["LargeArrays.s_madeBytes"] = "the collector belongs to the process, and guests do not count",
        ["Libc.s_mappedBytes"] = "a gauge for tests, which no node reads",
        ["PageCache.s_mayNotAsk"] = "the filter of system calls belongs to the process",
        ["DiskOptions.DefaultGuard"] = "only tests set it, before they open a store",
        ["Resolver.Lookups"] = "lookups in flight at the system's resolver",
        ["Resolver.SlowResults"] = "results of the system's resolver, alike for all nodes",
        ["ClusterSettings.s_last"] = PureCache,
        ["CommandBatch.Selects"] = PureCache,
        ["ConfigCommands.Lists"] = PureCache,
        ["SlotTexts.Texts"] = PureCache,
        ["SlotTexts.Sets"] = PureCache,
        ["MovingKeys.Names"] = PureCache,
        ["SlotIndex.s_names"] = PureCache,
        ["ShardMap.Digests"] = PureCache,
        ["DataType.s_ofModules"] = Constant,
        ["LowerCase.Inverse"] = Constant,
        ["RedisNames.Names"] = Constant,
        ["Poller.t_current"] = OfThread,
        ["PageFetchers.t_isLent"] = OfThread,
        ["ReadQuota.Current"] = OfThread,
        ["Store.t_view"] = "a spare view, which only its own store takes",
        ["Store.t_secondView"] = "a spare view, which only its own store takes",
        ["ClientConnection.t_reply"] = Scratch,
        ["ColdGate.t_dropped"] = Scratch,
        ["CommandReader.t_inline"] = Scratch,
        ["Crc32C.t_joined"] = Scratch,
        ["HotCalls.t_began"] = Scratch,
        ["NamespaceCheck.t_ranges"] = Scratch,
        ["IndexWriter.t_name"] = Scratch,
        ["IndexWriter.t_statistics"] = Scratch,
        ["IndexWriter.t_texts"] = Scratch,
        ["KeyWarmer.t_meter"] = Scratch,
        ["ListedMembers.s_spare"] = Scratch,
        ["Pass.t_lacked"] = Scratch,
        ["PromptQuota.t_quota"] = Scratch,
        ["ReplyQueue.t_messages"] = Scratch,
        ["ScanWalk.t_spare"] = Scratch,
        ["ScriptRun._spare"] = Scratch,
        ["TrackingClient.t_writer"] = Scratch,
        ["WorkerCredit.t_ranges"] = Scratch,
    };

    [Fact]
    public void EachMutableStaticHasItsReason()
    {
        const BindingFlags Statics = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        var program = typeof(Server.Limits).Assembly;
        var parts = program.GetReferencedAssemblies().Where(static name => name.Name!.StartsWith("KvNode.", StringComparison.Ordinal)).Select(Assembly.Load);
        var found = parts.Append(program).SelectMany(static assembly => assembly.GetTypes())
            .Where(static type => !type.FullName!.Contains('<', StringComparison.Ordinal))
            .SelectMany(static type => type.GetFields(Statics))
            .Where(static field => !field.IsLiteral && (!field.IsInitOnly || IsContainer(field.FieldType)))
            .Select(static field => $"{field.DeclaringType!.Name}.{field.Name.TrimStart('<').Split('>')[0]}")
            .ToHashSet(StringComparer.Ordinal);
        found.SymmetricExceptWith(OfProcess.Keys);
        SourceTree.ExpectNone(found);
    }

    /// <summary>A node uses <see cref="NodeWork"/> and <see cref="PrivateFiles"/>. Only the program, its tools and these files do otherwise.</summary>
    [Theory]
    [InlineData(@"new Thread\(|Thread \w+ = new\(", "NodeWork FatalExit LogSink LargeStackThread")]
    [InlineData(@"QueueUserWorkItem|async void", "NodeWork LoopExit")]
    [InlineData(@"(new Timer|\.CreateTimer|\bTimer \w+ = new)\((?!\s*NodeWork\.Guard)", "RunningTime ServiceNotifier StatusWriter")]
    [InlineData(@"\bDirectory\.CreateDirectory\([^,]*?;|\bFile\.(Create\(|WriteAll|AppendAll|OpenWrite)|(\bFile\.Open\w*|new FileStream)\([^{;]*FileMode\.(\w*Create|Append)", "PrivateFiles")]
    [InlineData(@"GC\.Collect\(|GCSettings|\bMalloc\.", "LargeArrays MemoryWatch KvNodeHost")]
    [InlineData(@"SetEnvironmentVariable|ThreadPool\.Set|PosixSignalRegistration|Libc\.CloseFilesToOthers|Environment\.(Exit|FailFast)\(", "PortableCalls Program KvNodeHost HomeDirectory Keypad SocketEngine")]
    [InlineData(@"\bConsole\.|new FatalExit", "Daemon FatalExit LogFile LogSink RedisStandIn OpenFiles FilePart StatusWriter")]
    public void ANodeLeavesItsProcessAlone(string pattern, string exceptions) => SourceTree.ExpectNone(
        SourceTree.Under(["src"], ".cs")
            .Where(static file => !file.Contains("/Tools/", StringComparison.Ordinal) || file.EndsWith("/LibraryEntry.cs", StringComparison.Ordinal))
            .Where(file => !exceptions.Split(' ').Contains(Path.GetFileNameWithoutExtension(file), StringComparer.Ordinal))
            .Where(file => Regex.IsMatch(SourceTree.Read(file), pattern, RegexOptions.ExplicitCapture)));

    private static bool IsContainer(Type type) => type == typeof(NodeScope)
        || (type.IsClass && type.Namespace is "System.Collections.Generic" or "System.Collections.Concurrent" or "System.Runtime.CompilerServices"
            && !type.Name.Contains("Comparer", StringComparison.Ordinal));
}
