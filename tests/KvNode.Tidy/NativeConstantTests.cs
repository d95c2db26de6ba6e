using System.Reflection;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Native;
using KvNode.Testing;
using Xunit;

namespace KvNode.Tidy;

/// <summary>Each number that KvNode gives to C code, or gets from it, is that of the C headers, on x86-64 and on arm64.</summary>
public sealed partial class NativeConstantTests
{
    private const string Table = "src/KvNode.Primitives/Native/Linux.cs";

    private static readonly string[] Headers =
    [
        "errno.h", "fcntl.h", "malloc.h", "signal.h", "stddef.h", "time.h", "linux/futex.h", "netinet/in.h", "linux/tcp.h", "sys/epoll.h", "sys/file.h", "sys/mman.h",
        "sys/eventfd.h", "sys/socket.h", "sys/stat.h", "sys/statfs.h", "linux/magic.h", "sys/syscall.h", "poll.h", "unistd.h", "sys/prctl.h", "sys/wait.h",
        "linux/fiemap.h", "linux/fs.h", "linux/btrfs.h", "linux/btrfs_tree.h",
    ];

    /// <summary>Numbers that are KvNode's own choice, in files that speak with C code. A number of the system belongs in <see cref="Table"/>.</summary>
    private static readonly string[] OwnNumbers =
    [
        "HugePageBytes", "NanosecondsPerMillisecond", "NoteBytesMax", "AttributeWords", "FirstOwnDescriptor", "ChildStackBytes", "SignalBits", "DefaultAction",
    ];

    [Theory]
    [InlineData(Architecture.X64)]
    [InlineData(Architecture.Arm64)]
    public void EveryNumberIsThatOfTheHeaders(Architecture processor) =>
        Assert.Equal("", Compile(processor, NumbersOf(processor == Architecture.X64 ? LinuxAbi.X64 : LinuxAbi.Arm64)));

    /// <summary>So the compiler really reads the headers of the other processor, and no number is in the wrong table.</summary>
    [Theory]
    [InlineData(Architecture.X64)]
    [InlineData(Architecture.Arm64)]
    public void TheNumbersOfTheOtherProcessorAreNoticed(Architecture processor)
    {
        var errors = Compile(processor, NumbersOf(processor == Architecture.X64 ? LinuxAbi.Arm64 : LinuxAbi.X64));
        Assert.All(AbiProperties(), property => Assert.Contains($"failed: \"{InC(property.Name)} is not", errors, StringComparison.Ordinal));
    }

    [Fact]
    public void CodeThatSpeaksWithCHasNoOtherNumbers()
    {
        var files = SourceTree.Under(["src"], ".cs").Where(static file => file != Table && !IsOfOtherSystems(file) && SpeaksWithC().IsMatch(CodeOf(file))).ToArray();
        Assert.Contains("src/KvNode.Primitives/Native/Libc.cs", files);
        SourceTree.ExpectNone(
            from file in files
            from line in CodeOf(file).Split('\n')
            let name = Declaration().Match(line).Groups["name"].Value
            where name.Length > 0 ? Digits().IsMatch(line) && !OwnNumbers.Contains(name) : Number().IsMatch(line)
            select $"{file}: {line.Trim()}: take the number from {Table}, or name it in {nameof(OwnNumbers)}");
    }

    [Fact]
    public void NoErrorNumberIsDeclaredElsewhere() => SourceTree.ExpectNone(SourceTree.LinesWhere(
        SourceTree.Under(["src"], ".cs").Where(static file => file != Table), static line => ErrorNumber().IsMatch(line)));

    [Fact]
    public void OnlyPrimitivesAndTheStoreAskForTheOperatingSystem()
    {
        string[] seam =
        [
            "src/KvNode.Primitives/", "src/KvNode.Storage/Lmdb/", "src/KvNode.Storage/Keyspace/Store/StoreFiles.cs",
            "src/KvNode.Storage/Keyspace/Disk/StoreFolder.cs", "src/KvNode.Storage/Keyspace/Disk/DiskKeyspace.cs",
        ];
        string[] questions = ["OperatingSystem.Is", "IsOSPlatform", "Platform.IsPortable", "DriveInfo("];
        SourceTree.ExpectNone(SourceTree.LinesWhere(
            SourceTree.Under(["src"], ".cs").Where(file => !seam.Any(start => file.StartsWith(start, StringComparison.Ordinal))),
            line => questions.Any(question => line.Contains(question, StringComparison.Ordinal))));
    }

    [Fact]
    public void InstructionsOfOneProcessorAreUsedOnlyWhereItHasThem() => SourceTree.ExpectNone(
        from file in SourceTree.Under(["src"], ".cs")
        let code = CodeOf(file)
        where code.Contains("System.Runtime.Intrinsics.", StringComparison.Ordinal)
        from family in Intrinsic().Matches(code).Select(static match => match.Groups["family"].Value).Distinct(StringComparer.Ordinal)
        where !code.Contains($"{family}.IsSupported", StringComparison.Ordinal)
        select $"{file} uses {family} without asking IsSupported");

    /// <summary>No headers of Windows and macOS are at hand.</summary>
    private static bool IsOfOtherSystems(string file) =>
        file.StartsWith("src/KvNode.Primitives/Native/Portable/", StringComparison.Ordinal) || file == "src/KvNode.Primitives/Native/SystemError.cs";

    private static IEnumerable<PropertyInfo> AbiProperties() => typeof(LinuxAbi).GetProperties(BindingFlags.Public | BindingFlags.Instance);

    private static IEnumerable<(string Expression, long Value)> NumbersOf(LinuxAbi abi) =>
    [
        .. typeof(Linux).GetFields(BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static)
            .Select(static field => (InC(field.Name), Convert.ToInt64(field.GetValue(null)))),
        .. AbiProperties().Select(property => (InC(property.Name), Convert.ToInt64(property.GetValue(abi)))),
    ];

    private static string InC(string name) => name.Split('_', 2) switch
    {
        ["sizeof", var structure] => $"sizeof(struct {structure})",
        ["offsetof", var field] => $"offsetof(struct {field.Replace("__", ", ", StringComparison.Ordinal)})",
        _ => name,
    };

    /// <summary>Both processors have the same sizes and alignments of integers and pointers. So this machine's compiler can read the headers of both.</summary>
    /// <returns>The compiler's errors.</returns>
    private static string Compile(Architecture processor, IEnumerable<(string Expression, long Value)> numbers)
    {
        var (ours, other) = processor == Architecture.X64 ? ("x86_64", "aarch64") : ("aarch64", "x86_64");
        var crossHeaders = $"/usr/{ours}-linux-gnu/include";
        var isCross = processor != RuntimeInformation.ProcessArchitecture;
        if (!File.Exists(isCross ? crossHeaders + "/fcntl.h" : "/usr/include/fcntl.h"))
        {
            TestSkip.ForMissingTool($"the C headers of {ours} are missing: ./test.sh lint installs them");
        }

        var source = new StringBuilder("#define _GNU_SOURCE\n");
        _ = source.AppendJoin("", Headers.Select(static header => $"#include <{header}>\n"));
        _ = source.AppendJoin("", numbers.Select(static number =>
            $"_Static_assert((long long)({number.Expression}) == {number.Value}LL, \"{number.Expression} is not {number.Value}\");\n"));
        string[] cross = !isCross ? [] :
        [
            "-nostdinc", "-isystem", crossHeaders, "-isystem", Tool.RunOk("gcc", ["-print-file-name=include"]).Text.Trim(), $"-U__{other}__", $"-D__{ours}__",
        ];
        var result = Tool.Run("gcc", ["-fsyntax-only", "-w", .. cross, "-x", "c", "-"], Encoding.ASCII.GetBytes(source.ToString()));
        return result.ExitCode == 0 ? "" : $"exit code {result.ExitCode}\n{result.Errors}";
    }

    private static string CodeOf(string file) => CommentOrText().Replace(SourceTree.Read(file), " ");

    [GeneratedRegex("""//[^\n]*|"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])'""", RegexOptions.ExplicitCapture)]
    private static partial Regex CommentOrText();

    [GeneratedRegex(@"delegate\* unmanaged|LibraryImport|DllImport|NativeLibrary|RawSocketOption|GetLast\w+Error|HResult|NativeErrorCode|\(PosixSignal\)")]
    private static partial Regex SpeaksWithC();

    [GeneratedRegex(@"\b(const|static readonly) \S+ (?<name>\w+) =", RegexOptions.ExplicitCapture)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"\b\d")]
    private static partial Regex Digits();

    // Any but 0 and 1, and the parts of a library's version.
    [GeneratedRegex(@"(?<!(Minor|Build): [>= ]*)\b([2-9]|[01][\dx_b])", RegexOptions.ExplicitCapture)]
    private static partial Regex Number();

    // A constant with the name of an errno value, or with that name in its comment.
    [GeneratedRegex(@"\bconst int (?i:E(perm|noent|intr|io|again|nomem|acces|exist|xdev|inval|mfile|fbig|nospc|rofs|pipe|dquot)) =|\bconst int .*// E[A-Z]{2,}\b", RegexOptions.ExplicitCapture)]
    private static partial Regex ErrorNumber();

    [GeneratedRegex(@"\b(?<family>(Sse|Ssse|Avx|Bmi|Fma|Lzcnt|Popcnt|Pclmulqdq|X86Base|AdvSimd|ArmBase|Aes|Crc32)\w*)\.", RegexOptions.ExplicitCapture)]
    private static partial Regex Intrinsic();
}
