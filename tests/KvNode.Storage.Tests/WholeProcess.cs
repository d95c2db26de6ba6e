using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Tests of what the whole process shares, such as its memory or the counters of commands. Nothing runs beside them.</summary>
[CollectionDefinition(nameof(WholeProcess), DisableParallelization = true)]
public sealed class WholeProcess;
